import {
  concat,
  defer,
  EMPTY,
  catchError,
  type Observable,
  repeat,
  subscribeOn,
  switchMap,
  take,
  takeUntil,
  timer,
} from 'rxjs'
import { type Emit, handle } from '../../core/lib/operators.js'
import type { FailedCall } from '../../storage/store-client.js'
import type { EntitiesContext } from '../context.js'
import type { IdList } from '../backend.js'
import type { FailureDetails } from '../runtime/commands.js'
import { applyUpdate } from '../runtime/patches.js'
import type { IdsPage, ResponseOf } from '../cluster/rpcs.js'
import { backupIn, nameOf, type Process } from '../cluster/replica-set.js'
import { type Database, pageSize } from './database.js'
import { followTopic } from './rpcs.js'

const retryMs = 1000
/** A substitute sees the owner's changes up to a second late, so a subscriber tries the owner again after this time. */
const substituteMs = 10_000

/**
 * The client side of the database backend. It numbers batches, chooses substitutes for failed owners, and reads states
 * and ids.
 */
export class StoreCaller implements IdList {
  #lastNumber = 0
  #lastFailure: { readonly reason: string; readonly atMs: number } | undefined

  constructor(
    private readonly database: Database,
    private readonly context: EntitiesContext,
  ) {}

  /** The last failure of the store, if a call that times out now may have met it. */
  get outage(): (FailureDetails & { readonly cause: string }) | undefined {
    const { scheduler, timeoutMs } = this.context
    const { setUpFailure } = this.database.client
    if (setUpFailure !== undefined) return { code: 'STORE_FAILED', cause: setUpFailure.reason }
    const last = this.#lastFailure
    if (last === undefined || scheduler.now() - last.atMs > timeoutMs) return undefined
    return { code: 'STORE_FAILED', cause: last.reason }
  }

  noteFailure({ reason }: FailedCall): void {
    this.#lastFailure = { reason, atMs: this.context.scheduler.now() }
  }

  /** The number of a new batch. All callers share the watermark of a row, so the numbers follow the clock to stay above it. */
  nextNumber(): number {
    this.#lastNumber = Math.max(this.#lastNumber + 1, Math.floor(this.context.clock().wallMs) * 1000)
    return this.#lastNumber
  }

  /** All later numbers will be above this watermark. */
  passWatermark(watermark: number): void {
    this.#lastNumber = Math.max(this.#lastNumber, watermark)
  }

  /** The process that serves an entity if its owner fails: this process if it can, or else the next one in the replica set. */
  substituteFor(owner: Process, id: string): Process {
    const { placement } = this.context
    if (placement.isSelfLive && owner !== placement.self) return placement.self
    return backupIn(placement.replicaSetOfEntity(id)) ?? owner
  }

  /** Each stream begins with a read of the store, so its first state is never older than the last one of its predecessor. */
  states$(id: string): Observable<string | null> {
    const { placement, scheduler } = this.context
    const inTurn$ = (owner: Process): Observable<string | null> => {
      const substitute$ = defer(() => this.#statesFrom$(this.substituteFor(owner, id), id))
      return concat(this.#statesFrom$(owner, id), substitute$.pipe(takeUntil(timer(substituteMs, scheduler))))
    }
    const pause = { delay: () => timer(retryMs, scheduler) }
    return placement
      .ownerOfEntity$(id)
      .pipe(switchMap((owner) => (owner === undefined ? EMPTY : inTurn$(owner).pipe(repeat(pause)))))
  }

  /** Yields to the event loop before each page, because a store may answer synchronously. */
  ids$(afterId: string): Observable<IdsPage> {
    return this.database.list$(afterId).pipe(
      subscribeOn(this.context.scheduler),
      handle((reply, emit: Emit<IdsPage>) => {
        if (reply.kind === 'store-failed') this.noteFailure(reply)
        else emit({ ids: [...reply.value], hasMore: reply.value.size >= pageSize })
      }),
      repeat({ delay: () => timer(retryMs, this.context.scheduler) }),
      take(1),
    )
  }

  /** Completes when the process or its store has failed. */
  #statesFrom$(process: Process, id: string): Observable<string | null> {
    return defer(() => {
      let state: string | null = null
      const takeNotification = (notification: ResponseOf<typeof followTopic>, emit: Emit<string | null>): void => {
        if (notification.kind === 'store-failed') return this.noteFailure(notification)
        const next = applyUpdate(state, notification.update)
        if (next === undefined) throw new Error('a patch does not fit')
        state = next
        emit(state)
      }
      return this.context.messages.stream$(nameOf(process), followTopic, id).pipe(handle(takeNotification))
    }).pipe(catchError(() => EMPTY))
  }
}
