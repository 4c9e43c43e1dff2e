// How a lease in a store ages, be it the claim of a job or the entry of a seed. The row version that last renewed a lease identifies it.
//
// A process that finds a lease and its age unchanged since its last poll adds the time between the two polls, and saves that by
// compare-and-set. So the age outlives the processes that measure it, no time counts twice, and no clocks are compared. While the
// database takes no writes, the holder cannot renew its lease, but the lease does not age either.
//
// The ages have a row of their own. In the row of the lease, these saves would make each renewal of a slow holder conflict.
import * as t from 'io-ts'
import { defer, EMPTY, filter, map, type Observable, of, switchMap, tap } from 'rxjs'
import type { Clock } from '../../lib/pure/clock.js'
import { parseJson } from '../../lib/pure/json.js'
import type { StoreClient } from './store-client.js'

/** The most that one poll adds. A longer time between two polls may hide an outage. */
export const maxAgeStepMs = 3000

const agesMeta = t.type({ agesMs: t.array(t.tuple([t.number, t.number])) })

/** At least this much time has passed since each renewal. */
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

  /** The age as of the last poll that has succeeded. */
  ageMsOf(renewal: number): number {
    return this.#agesMs.get(renewal) ?? 0
  }

  /** Takes the renewals that the row has now. Emits when their ages are up to date, and completes without a value after a failure. */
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

/** Unreadable ages start again at zero, which only delays an expiry. */
const decode = (metaJson: string): AgesMs => {
  const meta = parseJson(metaJson)
  return new Map(agesMeta.is(meta) ? meta.agesMs : [])
}
