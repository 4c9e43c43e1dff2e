import { defer, EMPTY, finalize, mergeMap, type Observable, retry, type SchedulerLike, Subject, timer } from 'rxjs'
import { EntityError } from '../../entities/index.js'
import type { PeerName } from '../../index.js'
import { type Buckets, type Place, rateLimitFormat } from './buckets.js'
import type { Counter } from './rules.js'

/** It is `undefined` while this node knows no process for a bucket. Requests should not wait for that again and again, either. */
export type Owner = PeerName | undefined

/** An owner, and the counter for which it has not answered. */
interface Silence {
  readonly owner: Owner
  readonly place: Place
}

/** The pause between two probes. A probe itself waits for up to `timeoutMs`, so an answer is noticed at once. */
const probePauseMs = 50

/** The owners that have let a request time out. No request waits for them, and a probe asks each one until it answers again. */
export class SilentOwners {
  readonly #owners = new Set<Owner>()
  readonly #added = new Subject<Silence>()

  constructor(
    private readonly buckets: Pick<Buckets<Counter, never>, 'dispatch' | 'owner'>,
    private readonly scheduler: SchedulerLike,
  ) {}

  hasOwnerOf({ bucket }: Place): boolean {
    return this.#owners.size > 0 && this.#owners.has(this.buckets.owner(bucket))
  }

  add(owner: Owner, place: Place): void {
    if (this.#owners.has(owner)) return
    this.#owners.add(owner)
    this.#added.next({ owner, place })
  }

  probe$(): Observable<unknown> {
    return this.#added.pipe(
      mergeMap((silence) => this.#untilAnswered$(silence).pipe(finalize(() => this.#owners.delete(silence.owner)))),
    )
  }

  /** Also completes when the bucket has another owner. A probe carries no hits, so it does no harm if it arrives late. */
  #untilAnswered$({ owner, place: { bucket, hash } }: Silence): Observable<unknown> {
    const probe = { format: rateLimitFormat.version, hash, windowMs: 0, reports: [] }
    return defer(() =>
      this.buckets.owner(bucket) === owner ? this.buckets.dispatch(bucket, 'update', probe) : EMPTY,
    ).pipe(retry({ delay: (error) => (isUnanswered(error) ? timer(probePauseMs, this.scheduler) : EMPTY) }))
  }
}

/** Whether the owner has certainly not received an update, so that its hits can be sent again. */
export const isUndelivered = (error: unknown): boolean =>
  error instanceof EntityError && (error.code === 'UNAVAILABLE' || error.code === 'OVERLOADED')

export const isUnanswered = (error: unknown): boolean =>
  isUndelivered(error) || (error instanceof EntityError && error.code === 'OUTCOME_UNKNOWN')
