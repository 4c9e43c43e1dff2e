import { defer, EMPTY, finalize, mergeMap, type Observable, retry, type SchedulerLike, Subject, timer } from 'rxjs'
import { EntityError } from '../../entities/index.js'
import type { PeerName } from '../../index.js'
import { type Buckets, type CounterAddress, rateLimitFormat } from './buckets.js'
import type { Counter } from './algorithm.js'

/** `undefined` stands for all buckets that have no owner at the moment. They share one circuit. */
type Owner = PeerName | undefined

/** An owner that has not answered, and the counter with which the node probes it. */
interface OpenCircuit {
  readonly owner: Owner
  readonly address: CounterAddress
}

/** The pause between two probes. A probe itself waits for up to `timeoutMs`, so an answer is noticed at once. */
const probePauseMs = 50

/**
 * One circuit for each owner of counters. It opens when an update gets no answer, and requests then do not wait for that owner. The
 * node probes the owner in the background, and closes the circuit at the first answer.
 */
export class CircuitBreaker {
  readonly #owners = new Set<Owner>()
  readonly #opened = new Subject<OpenCircuit>()

  constructor(
    private readonly buckets: Pick<Buckets<Counter, never>, 'dispatch' | 'owner'>,
    private readonly scheduler: SchedulerLike,
  ) {}

  isOpenFor({ bucket }: CounterAddress): boolean {
    return this.#owners.size > 0 && this.#owners.has(this.buckets.owner(bucket))
  }

  open(owner: Owner, address: CounterAddress): void {
    if (this.#owners.has(owner)) return
    this.#owners.add(owner)
    this.#opened.next({ owner, address })
  }

  probe$(): Observable<unknown> {
    return this.#opened.pipe(
      mergeMap((circuit) => this.#untilAnswered$(circuit).pipe(finalize(() => this.#owners.delete(circuit.owner)))),
    )
  }

  /** Also completes when the bucket has another owner. A probe carries no hits, so it does no harm if it arrives late. */
  #untilAnswered$({ owner, address: { bucket, hash } }: OpenCircuit): Observable<unknown> {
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
