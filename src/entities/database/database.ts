import { catchError, map, type Observable, of, take, throwError, throwIfEmpty, timeout } from 'rxjs'
import { type Awaitable, awaited$ } from '../../lib/awaited.js'
import { reasonOf } from '../../lib/show.js'
import type { EntitiesContext } from '../context.js'
import type { StoreFailure } from './rpcs.js'
import { type Store, NotSavedError, type StoreRow, type StoreWrite } from '../../storage/store.js'

/** The most rows or ids in one call of the store. */
export const pageSize = 500

/** A call of the store may take this share of `timeoutMs`. The rest is for further attempts, also on another process. */
const timeoutShare = 1 / 6
const minTimeoutMs = 1000

const callTimeoutMsOf = (timeoutMs: number): number => Math.max(minTimeoutMs, Math.round(timeoutShare * timeoutMs))

/**
 * The longest time in which a reachable process answers a batch. The wait for a turn, the load and the save each have a
 * timeout. A caller without an answer by then treats the process as unreachable, even if gossip still lists it as
 * alive.
 */
export const answerWithinMsOf = (timeoutMs: number): number => 3 * callTimeoutMsOf(timeoutMs)

/** How a call of the store has ended. */
export type Reply<T> = { readonly kind: 'value'; readonly value: T } | StoreFailure

/** The store of one type of entities. Each call emits once and in time, and reports a failure instead of throwing it. */
export class Database {
  readonly timeoutMs: number

  constructor(
    private readonly store: Store,
    private readonly type: string,
    private readonly context: EntitiesContext,
  ) {
    this.timeoutMs = callTimeoutMsOf(context.timeoutMs)
  }

  load$(ids: readonly string[]): Observable<Reply<ReadonlyMap<string, StoreRow>>> {
    const byId = (rows: readonly StoreRow[]) => new Map(rows.map((row) => [row.id, row]))
    return this.#call$('load', () => this.store.load(this.type, ids), byId)
  }

  /** Emits the ids of the rows that are committed. */
  save$(writes: readonly StoreWrite[]): Observable<Reply<ReadonlySet<string>>> {
    return this.#call$('save', () => this.store.save(this.type, writes), toSet)
  }

  due$(nowMs: number, limit: number): Observable<Reply<ReadonlySet<string>>> {
    return this.#call$('due', () => this.store.due(this.type, nowMs, limit), toSet)
  }

  list$(afterId: string): Observable<Reply<ReadonlySet<string>>> {
    return this.#call$('list', () => this.store.list(this.type, afterId, pageSize), toSet)
  }

  #call$<Item, T>(
    method: keyof Store,
    factory: () => Awaitable<readonly Item[]>,
    valueOf: (items: readonly Item[]) => T,
  ): Observable<Reply<T>> {
    const { timeoutMs, context } = this
    const tooLate$ = throwError(() => new Error(`it has not answered within ${timeoutMs} ms`))
    return awaited$(factory, (thrown) => this.#fail(method, thrown)).pipe(
      take(1),
      throwIfEmpty(() => new Error('its Observable has completed without a value')),
      timeout({ first: timeoutMs, with: () => tooLate$, scheduler: context.scheduler }),
      map((items): Reply<T> => ({ kind: 'value', value: valueOf(checkList(items)) })),
      catchError((error: unknown) => of(this.#fail(method, error))),
    )
  }

  #fail(method: keyof Store, error: unknown): StoreFailure {
    const isUnsaved = error instanceof NotSavedError
    const reason = `"${method}" of the store has failed: ${reasonOf(isUnsaved ? error.cause : error)}`
    this.context.reports.warn('store-failed', reason, method)
    return { kind: 'store-failed', reason, isInDoubt: method === 'save' && !isUnsaved, isSuspect: true }
  }
}

const toSet = (ids: readonly string[]): ReadonlySet<string> => new Set(ids)

/** A `save` that returns nothing would otherwise count as a conflict, and its commands as not applied. */
const checkList = <T>(items: readonly T[]): readonly T[] => {
  const result: unknown = items
  if (!Array.isArray(result)) throw new Error('its result is not a list')
  return items
}
