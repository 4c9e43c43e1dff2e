import {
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
import { deepFreeze, type Json } from '../../core/lib/json.js'
import { inContextOfSubscriber } from '../../lib/async-context.js'
import type { EntitiesContext } from '../context.js'
import type { Backend } from '../backend.js'
import { checkId, errorOf } from '../runtime/commands.js'
import { closed, unavailable } from './failures.js'
import { type Seen, Watch } from './watch.js'

const aRead = 'a read'
/** How many pages of ids a call asks for at a time. */
const parallelPages = 16
const idsPerTurn = 2000

/** The calls that change nothing: `state$`, `read` and `ids`. */
export class Reader {
  /** The entities that have subscribers or reads on this node. */
  readonly #watches = new Map<string, Watch>()
  readonly #initial: Json

  /** @param closed$ Emits when the entities of this node have ended, also to a late subscriber. */
  constructor(
    private readonly backend: Backend,
    private readonly context: EntitiesContext,
    private readonly closed$: Observable<unknown>,
  ) {
    this.#initial = deepFreeze(JSON.parse(context.initialJson) as Json)
  }

  state$(id: string): Observable<unknown> {
    const { initialJson } = this.context
    return this.#seen$(id).pipe(
      distinctUntilChanged((a, b) => (a.json ?? initialJson) === (b.json ?? initialJson)),
      map((seen) => (seen.json === null ? this.#initial : valueOf(seen, id))),
      inContextOfSubscriber(),
      takeUntil(this.closed$),
    )
  }

  async read(id: string): Promise<unknown> {
    return valueOf(await this.#firstInTime(this.#seen$(id), aRead, id), id)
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

  /** The caller's loop runs in microtasks. Without these pauses, it would keep the node from its peers. */
  async *#inTurns(ids: readonly string[]): AsyncGenerator<string> {
    for (let from = 0; from < ids.length; from += idsPerTurn) {
      await firstValueFrom(timer(0, this.context.scheduler).pipe(takeUntil(this.closed$)), { defaultValue: 0 })
      yield* ids.slice(from, from + idsPerTurn)
    }
  }

  #seen$(id: string): Observable<Seen> {
    return defer(() => {
      checkId(id, aRead)
      const watch =
        this.#watches.get(id) ?? new Watch(this.backend.states$(id), this.context, () => this.#watches.delete(id))
      this.#watches.set(id, watch)
      return watch.seen$
    })
  }

  #firstInTime<T>(answer$: Observable<T>, call: string, id: string | undefined): Promise<T> {
    const { context } = this
    const tooLate$ = throwError(() => errorOf(this.backend.outage ?? unavailable(context), call, id))
    // eslint-disable-next-line rxjs-x/no-ignored-default-value -- an empty stream has become an error
    return firstValueFrom(
      answer$.pipe(
        timeout({ first: context.timeoutMs, with: () => tooLate$, scheduler: context.scheduler }),
        takeUntil(this.closed$),
        throwIfEmpty(() => errorOf(closed, call, id)),
      ),
    )
  }
}

const valueOf = (seen: Seen, id: string): unknown => {
  if (seen.failure !== undefined) throw errorOf(seen.failure, aRead, id)
  return seen.value
}
