import {
  concat,
  defer,
  distinctUntilChanged,
  firstValueFrom,
  map,
  type Observable,
  takeUntil,
  throwError,
  throwIfEmpty,
  timeout,
  timer,
} from 'rxjs'
import { inContextOfSubscriber } from '../../lib/async-context.js'
import type { EntitiesContext } from '../context.js'
import type { Backend } from '../backend.js'
import { checkId, errorOf } from '../runtime/commands.js'
import { closed, unavailable } from './failures.js'
import { snapshotOf, type StateSnapshot, Watch } from './watch.js'

const aRead = 'a read'
/** How many pages of ids a call asks for at a time. */
const parallelPages = 16
const idsPerTurn = 2000

/** The calls that change nothing: `state$`, `read` and `ids`. */
export class Reader {
  /** The entities that have subscribers or reads on this node. */
  readonly #watches = new Map<string, Watch>()

  /** @param closed$ Emits when the entities of this node have ended, also to a late subscriber. */
  constructor(
    private readonly backend: Pick<Backend, 'states$' | 'readLocally$' | 'idLists' | 'outage'>,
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
    const local$ = this.backend.readLocally$?.(id).pipe(map((json) => snapshotOf(json, this.context)))
    const fromOwner$ = this.#snapshots$(id)
    return valueOf(await this.#firstInTime(local$ ? concat(local$, fromOwner$) : fromOwner$, aRead, id), id)
  }

  async *ids(): AsyncGenerator<string> {
    const cursors = this.backend.idLists.map((list) => ({ list, afterId: '' }))
    while (cursors.length > 0) {
      const asked = cursors.splice(0, parallelPages).map(async ({ list, afterId }) => {
        const { ids, hasMore } = await this.#firstInTime(list.ids$(afterId), 'the list of ids', undefined)
        if (hasMore) cursors.push({ list, afterId: ids.at(-1) as string })
        return ids
      })
      for (const ids of await Promise.all(asked)) yield* this.#inTurns(ids)
    }
  }

  /** The caller's loop runs in microtasks. Without these pauses, it would block the event loop. */
  async *#inTurns(ids: readonly string[]): AsyncGenerator<string> {
    for (let from = 0; from < ids.length; from += idsPerTurn) {
      await firstValueFrom(timer(0, this.context.scheduler).pipe(takeUntil(this.closed$)), { defaultValue: 0 })
      yield* ids.slice(from, from + idsPerTurn)
    }
  }

  #snapshots$(id: string): Observable<StateSnapshot> {
    return defer(() => {
      checkId(id, aRead)
      const watch =
        this.#watches.get(id) ?? new Watch(this.backend.states$(id), this.context, () => this.#watches.delete(id))
      this.#watches.set(id, watch)
      return watch.snapshots$
    })
  }

  #firstInTime<T>(answer$: Observable<T>, call: string, id: string | undefined): Promise<T> {
    const { context } = this
    const timedOut$ = throwError(() => errorOf(this.backend.outage ?? unavailable(context), call, id))
    // eslint-disable-next-line rxjs-x/no-ignored-default-value -- an empty stream has become an error
    return firstValueFrom(
      answer$.pipe(
        timeout({ first: context.timeoutMs, with: () => timedOut$, scheduler: context.scheduler }),
        takeUntil(this.closed$),
        throwIfEmpty(() => errorOf(closed, call, id)),
      ),
    )
  }
}

const valueOf = (snapshot: StateSnapshot, id: string): unknown => {
  if (snapshot.failure !== undefined) throw errorOf(snapshot.failure, aRead, id)
  return snapshot.value
}
