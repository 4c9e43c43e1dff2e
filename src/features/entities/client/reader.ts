import {
  catchError,
  concat,
  defer,
  distinctUntilChanged,
  EMPTY,
  filter,
  map,
  merge,
  type Observable,
  repeat,
  Subject,
  subscribeOn,
  switchMap,
  takeUntil,
  throwError,
  timeout,
  timer,
} from 'rxjs'
import { inContextOfSubscriber } from '../../../lib/async-context.js'
import { firstOrThrow } from '../../common/waits.js'
import type { EntitiesContext } from '../context.js'
import type { LocalReads } from './local-reads.js'
import { type Emit, handle } from '../../../lib/pure/operators.js'
import type { FailedCall } from '../../storage/for-features.js'
import { checkId, errorOf } from '../runtime/commands.js'
import { applyUpdate } from '../cluster/patches.js'
import { followTopic, type ResponseOf } from '../cluster/rpcs.js'
import { nameOf, type Process } from '../cluster/process.js'
import { type Database, pageSize } from '../rows/database.js'
import { closed, timedOut } from './failures.js'
import { snapshotOf, type StateSnapshot, Watch } from './watch.js'

const aRead = 'a read'
const retryMs = 1000
/** A substitute sees the owner's changes up to a second late, so a subscriber tries the owner again after this time. */
const substituteMs = 10_000

/** The calls that change nothing: `state$`, `read` and `ids`. */
export class Reader {
  /** The entities that have subscribers or reads on this node. */
  readonly #watches = new Map<string, Watch>()
  /** The last failure of the store that a read has met, with a time of the scheduler. */
  #lastFailure: (FailedCall & { readonly atMs: number }) | undefined
  /** Emits when the database refuses the effect of an entity's due timer, which a read has to include. */
  readonly #refusals = new Subject<{ readonly id: string; readonly reason: string }>()

  /** @param closed$ Emits when the entities of this node have ended, also to a late subscriber. */
  constructor(
    private readonly database: Database,
    private readonly localReads: LocalReads,
    private readonly context: EntitiesContext,
    private readonly closed$: Observable<unknown>,
  ) {}

  state$(id: string): Observable<unknown> {
    return this.#snapshots$(id).pipe(
      distinctUntilChanged((a, b) => a.json === b.json),
      map((snapshot) => valueOf(snapshot, id)),
      inContextOfSubscriber(),
      takeUntil(this.closed$),
    )
  }

  async read(id: string): Promise<unknown> {
    checkId(id, aRead)
    const local$ = this.localReads.read$(id).pipe(map((json) => snapshotOf(json, this.context)))
    const fromOwner$ = defer(() => merge(this.#failOnRefusal$(id), this.#snapshots$(id)))
    return valueOf(await this.#firstInTime(concat(local$, fromOwner$), aRead, id), id)
  }

  async *ids(): AsyncGenerator<string> {
    let afterId: string | undefined = ''
    while (afterId !== undefined) {
      const ids: readonly string[] = await this.#firstInTime(this.#idsAfter$(afterId), 'the list of ids', undefined)
      yield* ids
      afterId = ids.length >= pageSize ? ids.at(-1) : undefined
    }
  }

  #failOnRefusal$(id: string): Observable<never> {
    return this.#refusals.pipe(
      filter((refusal) => refusal.id === id),
      switchMap(({ reason }) => throwError(() => errorOf({ code: 'STORE_FAILED', cause: reason }, aRead, id))),
    )
  }

  #snapshots$(id: string): Observable<StateSnapshot> {
    return defer(() => {
      checkId(id, aRead)
      const watch = this.#watches.get(id) ?? new Watch(this.#states$(id), this.context, () => this.#watches.delete(id))
      this.#watches.set(id, watch)
      return watch.snapshots$
    })
  }

  /** Each stream begins with a read of the store, so its first state is never older than the last one of its predecessor. */
  #states$(id: string): Observable<string | null> {
    const { placement, scheduler } = this.context
    const inTurn$ = (owner: Process): Observable<string | null> => {
      const substitute$ = defer(() => this.#statesFrom$(placement.substituteFor(owner, id), id))
      return concat(this.#statesFrom$(owner, id), substitute$.pipe(takeUntil(timer(substituteMs, scheduler))))
    }
    const pause = { delay: () => timer(retryMs, scheduler) }
    return placement
      .ownerOf$(id)
      .pipe(switchMap((owner) => (owner === undefined ? EMPTY : inTurn$(owner).pipe(repeat(pause)))))
  }

  /** Completes when the process or its store has failed. */
  #statesFrom$(process: Process, id: string): Observable<string | null> {
    return defer(() => {
      let state: string | null = null
      const takeNotification = (notification: ResponseOf<typeof followTopic>, emit: Emit<string | null>): void => {
        if (notification.kind === 'store-failed') {
          if (notification.isPermanent) this.#refusals.next({ id, reason: notification.reason })
          else this.#noteFailure(notification)
          return
        }
        const next = applyUpdate(state, notification.update)
        if (next === undefined) throw new Error('a patch does not fit')
        state = next
        emit(state)
      }
      return this.context.messages.stream$(nameOf(process), followTopic, id).pipe(handle(takeNotification))
    }).pipe(catchError(() => EMPTY))
  }

  /** Yields to the event loop before each page, because a store may answer synchronously. */
  #idsAfter$(afterId: string): Observable<readonly string[]> {
    return this.database.list$(afterId).pipe(
      subscribeOn(this.context.scheduler),
      handle((reply, emit: Emit<readonly string[]>) => {
        if (reply.kind === 'store-failed') this.#noteFailure(reply)
        else emit([...reply.value])
      }),
      repeat({ delay: () => timer(retryMs, this.context.scheduler) }),
    )
  }

  #noteFailure(failure: FailedCall): void {
    this.#lastFailure = { ...failure, atMs: this.context.scheduler.now() }
  }

  /** The failure of the store that a read which times out now may have met. */
  get #recentFailure(): FailedCall | undefined {
    const { scheduler, timeoutMs } = this.context
    const isRecent = this.#lastFailure !== undefined && scheduler.now() - this.#lastFailure.atMs <= timeoutMs
    return this.database.client.setUpFailure ?? (isRecent ? this.#lastFailure : undefined)
  }

  #firstInTime<T>(answer$: Observable<T>, call: string, id: string | undefined): Promise<T> {
    const { timeoutMs, scheduler } = this.context
    const timedOut$ = throwError(() => errorOf(timedOut(timeoutMs, this.#recentFailure, this.context), call, id))
    const inTime$ = answer$.pipe(timeout({ first: timeoutMs, with: () => timedOut$, scheduler }))
    return firstOrThrow(inTime$.pipe(takeUntil(this.closed$)), () => errorOf(closed, call, id))
  }
}

const valueOf = (snapshot: StateSnapshot, id: string): unknown => {
  if (snapshot.failure !== undefined) throw errorOf(snapshot.failure, aRead, id)
  return snapshot.value
}
