// Tracks the age of stored leases, such as job claims and seed entries. A lease is identified by the row version that
// last renewed it.
//
// If neither a lease nor its stored age has changed since our last poll, we add the elapsed time to the age and save it
// with compare-and-set. If the age has changed, another process is already counting, so we add nothing. Storing ages
// rather than timestamps means that clocks are never compared, and a restarted process can continue the count. While
// the database is rejecting writes, a lease can't be renewed, but it doesn't age either.
//
// Ages are stored in a separate row. Saving them in the lease's row would change its version, so a slow process could
// keep failing the compare-and-set that renews its lease.
import * as t from 'io-ts'
import { defer, EMPTY, filter, map, type Observable, of, switchMap, tap } from 'rxjs'
import type { Clock } from '../../lib/pure/clock.js'
import { parseJson } from '../../lib/pure/json.js'
import type { StoreClient } from './store-client.js'

/**
 * The most a lease can age in one poll. A longer interval between polls may mean that the database was down, and the
 * holder couldn't have renewed its lease during that time.
 */
export const maxAgeStepMs = 3000

const agesMeta = t.type({ agesMs: t.array(t.tuple([t.number, t.number])) })

/** A lower bound on the time since each renewal. */
type AgesMs = ReadonlyMap<number, number>

/** Measures the ages of the leases in one row. */
export class LeaseWatch {
  readonly #agesId: string
  #agesMs: AgesMs = new Map()
  #polledMs = -Infinity

  constructor(
    private readonly client: StoreClient,
    private readonly clock: Clock,
    private readonly type: string,
    id: string,
  ) {
    this.#agesId = `ages:${id}`
  }

  /** Returns a lease's age as of the last successful poll. */
  ageMsOf(renewal: number): number {
    return this.#agesMs.get(renewal) ?? 0
  }

  /** Updates the ages of the row's current leases. Emits on success, or completes without emitting on failure. */
  poll$(renewals: readonly number[]): Observable<unknown> {
    const mayHaveAged = (renewal: number): boolean => this.#polledMs === -Infinity || this.#agesMs.has(renewal)
    const fresh: AgesMs = new Map(renewals.map((renewal) => [renewal, 0]))
    return defer(() => (renewals.some(mayHaveAged) ? this.#advance$(renewals) : of(fresh))).pipe(
      tap((agesMs) => {
        this.#agesMs = agesMs
        this.#polledMs = this.clock().monotonicMs
      }),
    )
  }

  #advance$(renewals: readonly number[]): Observable<AgesMs> {
    return this.client.load$(this.type, [this.#agesId]).pipe(
      switchMap((reply) => {
        if (reply.kind === 'store-failed') return EMPTY
        const { version = 0, meta = '{}' } = reply.value.rows.get(this.#agesId) ?? {}
        const stored = decode(meta)
        const agesMs = new Map(renewals.map((renewal) => [renewal, stored.get(renewal) ?? 0]))
        const unchanged = [...agesMs].filter(([renewal, ageMs]) => ageMs === this.#agesMs.get(renewal))
        const stepMs = Math.min(Math.floor(this.clock().monotonicMs - this.#polledMs), maxAgeStepMs)
        for (const [renewal, ageMs] of unchanged) agesMs.set(renewal, ageMs + stepMs)
        return unchanged.length === 0 ? of(agesMs) : this.#save$(version, agesMs)
      }),
    )
  }

  #save$(expectedVersion: number, agesMs: AgesMs): Observable<AgesMs> {
    const version = this.client.nextVersion(expectedVersion)
    const meta = JSON.stringify({ agesMs: [...agesMs] })
    const write = { id: this.#agesId, expectedVersion, version, state: null, meta }
    return this.client.save$(this.type, [write]).pipe(
      filter((reply) => reply.kind !== 'store-failed' && reply.value.size > 0),
      map(() => agesMs),
    )
  }
}

/** Parses the stored ages. If they're unreadable, they restart from zero. At worst, a lease then expires late. */
const decode = (metaJson: string): AgesMs => {
  const meta = parseJson(metaJson)
  return new Map(agesMeta.is(meta) ? meta.agesMs : [])
}
