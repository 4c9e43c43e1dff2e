import { catchError, defer, EMPTY, merge, type Observable, of, repeat, switchMap, timer } from 'rxjs'
import { type Emit, handle, perform } from '../../../core/lib/operators.js'
import { nameOf, type Process } from '../../cluster/replica-set.js'
import { type Answer, done, refused, type RequestOf } from '../../cluster/rpcs.js'
import type { ReplicatedContext } from '../context.js'
import { evacuateRpc, type Head, snapshotTopic } from '../rpcs.js'
import type { Page } from '../shard-data.js'
import { ReplicaBuilder } from './replica-builder.js'
import type { Shard } from './shard.js'

/** A failover that is not blocked usually ends within this time, so a normal deploy needs no evacuation. */
const intervalMs = 1000

/**
 * Saves the replica of a leaving process while failovers are blocked or late, because the leave may end first. The
 * successors keep spare replicas. A spare gives them no vote, but the next failover can use it as a source.
 */
export class Evacuation {
  /** Unlike the pages of a failover, a snapshot survives the promises that each blocked attempt asks for. */
  #snapshot: { readonly head: Head; readonly pages: readonly Page[] } | undefined
  /** The last head that a successor has acknowledged. */
  #savedHead: Head | undefined

  constructor(
    private readonly shard: Shard,
    private readonly context: ReplicatedContext,
  ) {}

  get hasReachedSuccessor(): boolean {
    return this.#savedHead !== undefined
  }

  /** Whether entities would be lost if this process ended now. */
  get hasUnsavedEntities(): boolean {
    const { replica } = this.shard
    return replica !== undefined && replica.hasEntities && !replica.isAt(this.#savedHead)
  }

  // The side of the leaving process

  /** Keeps offering the replica to each successor. They are independent, so one that hangs does not delay the others. */
  run$(): Observable<never> {
    const { shard } = this
    const { placement, scheduler } = this.context
    const offers$ = (successor: Process): Observable<never> =>
      defer(() => this.#offer$(successor)).pipe(repeat({ delay: () => timer(intervalMs, scheduler) }))
    return timer(shard.isBlocked ? 0 : intervalMs, scheduler).pipe(
      switchMap(() => placement.replicaSetOf$(shard.number)),
      switchMap((successors) => merge(...successors.filter((process) => process !== placement.self).map(offers$))),
    )
  }

  /** Throws if the replica has changed since the offer. */
  page({ head, index }: RequestOf<typeof snapshotTopic>): Page {
    const { replica } = this.shard
    if (!replica?.isAt(head)) throw new Error('the replica has changed')
    if (this.#snapshot === undefined || !replica.isAt(this.#snapshot.head))
      this.#snapshot = { head, pages: [...replica.pages(this.context.scheduler.now())] }
    return this.#snapshot.pages[index] as Page
  }

  #offer$(successor: Process): Observable<never> {
    const { config, head } = this.shard
    if (config === undefined || head === undefined || head.isEmpty) return EMPTY
    return this.context.rpcs.ask$(successor, evacuateRpc, { config, head }).pipe(
      perform(({ kind }) => {
        if (kind === 'done') this.#savedHead = head
      }),
    )
  }

  // The side of a successor

  /** Emits `done` when this process has all changes of the offered replica. */
  receive$({ config, head }: RequestOf<typeof evacuateRpc>): Observable<Answer> {
    const { shard, context } = this
    if (shard.replica?.includes(head)) return of(done)
    shard.noteOffer(config)
    if (!shard.needsSpare(head, config)) return of(refused)
    const page$ = (index: number): Observable<Page> =>
      context.messages.request$(nameOf(head.process), snapshotTopic, { shard: shard.number, head, index })
    return new ReplicaBuilder(head, [{ rank: 0, page$ }], context).build$().pipe(
      handle((replica, emit: Emit<Answer>) => emit(shard.keepSpare(replica, config))),
      catchError(() => of(refused)),
    )
  }
}
