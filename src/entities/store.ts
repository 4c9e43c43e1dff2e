import {
  AsyncSubject,
  catchError,
  defer,
  EMPTY,
  exhaustMap,
  forkJoin,
  from,
  interval,
  map,
  mergeMap,
  type Observable,
  observeOn,
  of,
  repeat,
  Subscription,
  switchMap,
  takeWhile,
  timeout,
  timer,
  toArray,
} from 'rxjs'
import { inEmptyContext } from '../lib/async-context.js'
import { messageOf, show } from '../lib/show.js'
import { refusalFor } from './commands.js'
import type { EntitiesContext } from './context.js'
import type { Held, Rows } from './copy.js'
import { type Refusal, type Row, textOf } from './protocol.js'

/** What the store needs of the owner. */
interface Writer {
  readonly commit$: (rows: readonly Row[]) => Observable<boolean>
  readonly isWatched: (id: string) => boolean
}

/** Twice the longest time for which a caller may repeat a batch. */
const callerMemoryMs = 600_000
/** After a failed `load`, the commands for that entity fail for this long without another attempt. */
const failureMemoryMs = 1000
/** For each shard. */
const [concurrentSaves, maxEvictions] = [2, 500]

/** Moves the entities of one shard between memory and the application's database. */
export class Store {
  readonly #loading = new Map<string, Observable<unknown>>()
  readonly #failures = new Map<string, Refusal>()
  readonly #subscriptions = new Subscription()

  constructor(
    private readonly rows: Rows,
    private readonly context: EntitiesContext,
    private readonly writer: Writer,
  ) {}

  /** Removes idle entities and silent callers from time to time. */
  start(): Subscription {
    const { idleMs, scheduler } = this.context
    const evictions$ = defer(() => this.#evict$()).pipe(
      observeOn(scheduler),
      repeat(),
      takeWhile((count) => count >= maxEvictions),
    )
    this.#subscriptions.add(
      interval(Math.min(idleMs, 60_000) / 2, scheduler)
        .pipe(exhaustMap(() => evictions$))
        .subscribe(),
    )
    return this.#subscriptions
  }

  /** Emits when these entities are in memory or have failed to load. `undefined` if there is nothing to wait for. */
  load$(ids: readonly string[]): Observable<unknown> | undefined {
    const absent = ids.filter((id) => this.obstacleOf(id) === null)
    return absent.length === 0 ? undefined : forkJoin(absent.map((id) => this.#loading.get(id) ?? this.#load$(id)))
  }

  /** Why an entity cannot take commands: `null` while it is not loaded. */
  obstacleOf(id: string): Refusal | null | undefined {
    return this.context.load === undefined || this.rows.entities.has(id) ? undefined : (this.#failures.get(id) ?? null)
  }

  /** Saves all entities of a lone owner, and emits whether that has worked. */
  saveAll$(): Observable<boolean> {
    const all = [...this.rows.entities]
    return this.#save$(all).pipe(map((saved) => saved.length === all.length))
  }

  /** Only one load runs for an entity, and nothing else adds it. So no eviction can overtake a load. */
  #load$(id: string): Observable<unknown> {
    const { load, initialText, timeoutMs, scheduler, report } = this.context
    const ended = new AsyncSubject<void>()
    const end = (): void => {
      this.#loading.delete(id)
      ended.next()
      ended.complete()
    }
    this.#loading.set(id, ended)
    const loaded$ = defer(async () => inEmptyContext(() => load?.(id))).pipe(
      timeout({ first: timeoutMs, scheduler }),
      map((saved) => {
        if (saved !== undefined && !Number.isSafeInteger(saved.version))
          throw new Error(`load must return { state, version } or undefined, not ${show(saved)}`)
        this.writer.commit$([
          ['entities', id, saved?.version ?? 0, saved === undefined ? initialText : textOf(saved.state)],
        ])
        end()
      }),
      catchError((cause: unknown) => {
        report('entities-store', `load failed for ${show(id)}: ${messageOf(cause)}`)
        this.#failures.set(id, refusalFor('LOAD_FAILED', cause))
        end()
        return timer(failureMemoryMs, scheduler).pipe(map(() => this.#failures.delete(id)))
      }),
    )
    this.#subscriptions.add(loaded$.subscribe())
    return ended
  }

  /** Emits the number of the rows that it has removed. */
  #evict$(): Observable<number> {
    const { rows, writer, context } = this
    const nowMs = context.scheduler.now()
    const idle = idleIn(rows.entities, nowMs - context.idleMs, writer.isWatched)
    const silent = idleIn(rows.callers, nowMs - callerMemoryMs, () => false).map(([key]): Row => [
      'callers',
      key,
      0,
      null,
    ])
    if (idle.length + silent.length === 0) return of(0)
    // Only a confirmed state may be saved.
    return writer.commit$(silent).pipe(
      switchMap((isConfirmed) => this.#save$(isConfirmed ? idle : [])),
      switchMap((saved) => {
        const unused = saved.filter(([id, held]) => rows.entities.get(id) === held && !writer.isWatched(id))
        return writer.commit$(unused.map(([id]) => ['entities', id, 0, null])).pipe(map(() => unused.length))
      }),
    )
  }

  /** Emits the entities that were saved. */
  #save$(entities: readonly (readonly [string, Held])[]): Observable<readonly (readonly [string, Held])[]> {
    const { save, timeoutMs, scheduler, report } = this.context
    if (save === undefined) return of(entities)
    const saveOne$ = ([id, held]: readonly [string, Held]): Observable<readonly [string, Held]> =>
      defer(async () => inEmptyContext(() => save(id, { state: JSON.parse(held.text), version: held.version }))).pipe(
        timeout({ first: timeoutMs, scheduler }),
        map(() => [id, held] as const),
        catchError((cause: unknown) => {
          report('entities-store', `save failed for ${show(id)}, so the entity stays in memory: ${messageOf(cause)}`)
          return EMPTY
        }),
      )
    return from(entities).pipe(mergeMap(saveOne$, concurrentSaves), toArray())
  }
}

const idleIn = (
  table: ReadonlyMap<string, Held>,
  untilMs: number,
  isInUse: (key: string) => boolean,
): [string, Held][] => {
  const idle: [string, Held][] = []
  for (const entry of table) {
    if (entry[1].usedMs > untilMs || idle.length === maxEvictions) break
    if (!isInUse(entry[0])) idle.push(entry)
  }
  return idle
}
