import {
  catchError,
  defer,
  EMPTY,
  exhaustMap,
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
import { messageOf, reasonOf, show } from '../lib/show.js'
import { remoteErrorOf } from '../messages/calls/request-error.js'
import type { EntitiesContext } from './context.js'
import type { Copy, Held } from './copy.js'
import { type Refusal, type Row, textOf } from './protocol.js'

type Entry = readonly [key: string, held: Held]

/** Twice the longest time for which a caller may repeat a batch. */
const callerMemoryMs = 600_000
/** After a failed `load`, the commands for that entity fail for this long without another attempt. */
const failureMemoryMs = 1000
/** For each shard. */
const [concurrentSaves, evictionsPerTurn] = [2, 200]

/** Moves the entities of one shard between memory and the application's database, for as long as one owner serves. */
export class Store {
  /** `null` while a load runs, and then its failure. */
  readonly #loads = new Map<string, Refusal | null>()
  readonly #subscriptions = new Subscription()

  constructor(
    private readonly copy: Copy,
    private readonly context: EntitiesContext,
    private readonly commit$: (rows: readonly Row[]) => Observable<true | null>,
    isWatched: (id: string) => boolean,
  ) {
    const { idleMs, scheduler } = context
    const sweeps$ = interval(Math.min(idleMs, 60_000) / 2, scheduler)
    const isIdle = ([, { usedMs }]: Entry): boolean => usedMs <= scheduler.now() - idleMs
    this.#subscriptions.add(sweeps$.pipe(exhaustMap(() => this.#evict$(isIdle, isWatched))).subscribe())
  }

  stop(): void {
    this.#subscriptions.unsubscribe()
  }

  /** Why an entity cannot take commands: `null` while it is being loaded. Begins the load of an absent entity. */
  obstacleOf(id: string): Refusal | null | undefined {
    if (this.context.load === undefined || this.copy.entities.has(id)) return undefined
    if (!this.#loads.has(id)) this.#subscriptions.add(this.#load$(id).subscribe(() => this.#loads.delete(id)))
    return this.#loads.get(id) ?? null
  }

  /** Saves and removes all entities, also those with a subscriber. */
  evictAll$(): Observable<unknown> {
    return this.#evict$(
      () => true,
      () => false,
    )
  }

  /** Saves and removes entities, a part in each turn. It also removes the results of callers that have long been silent. */
  #evict$(isIdle: (entry: Entry) => boolean, mustStay: (id: string) => boolean): Observable<unknown> {
    const { copy, commit$, context } = this
    const isSilent = ([, { usedMs }]: Entry): boolean => usedMs <= context.scheduler.now() - callerMemoryMs
    const part$ = defer(() => {
      const idle = oldest(copy.entities, isIdle, mustStay)
      const silent = [...copy.callers].filter(isSilent)
      if (idle.length + silent.length === 0) return of(0)
      // Only a confirmed state may be saved.
      return commit$(silent.map(([caller]) => ['callers', caller, 0, null])).pipe(
        switchMap((isConfirmed) => from(isConfirmed ? idle : [])),
        mergeMap((entry) => this.#save$(entry), concurrentSaves),
        toArray(),
        switchMap((saved) => {
          const unused = saved.filter(([id, held]) => copy.entities.get(id) === held && !mustStay(id))
          return commit$(unused.map(([id]) => ['entities', id, 0, null])).pipe(map(() => unused.length))
        }),
      )
    })
    return part$.pipe(
      observeOn(context.scheduler),
      repeat(),
      takeWhile((count) => count > 0),
    )
  }

  /** Only one load runs for an entity, and nothing else adds it. So no eviction can overtake a load. */
  #load$(id: string): Observable<unknown> {
    const { load, initialText, scheduler, report } = this.context
    this.#loads.set(id, null)
    return this.#call$(() => load?.(id)).pipe(
      map((saved) => {
        if (saved !== undefined && !Number.isSafeInteger((Object(saved) as Partial<typeof saved>).version))
          throw new Error(`load must return { state, version } or undefined, not ${show(saved)}`)
        void this.commit$([
          ['entities', id, saved?.version ?? 0, saved === undefined ? initialText : textOf(saved.state)],
        ])
      }),
      catchError((cause: unknown) => {
        report('entities-store', `load failed for ${show(id)}: ${messageOf(cause)}`)
        this.#loads.set(id, refusalFor('LOAD_FAILED', cause))
        return timer(failureMemoryMs, scheduler)
      }),
    )
  }

  /** Emits the entity if it may be removed. */
  #save$(entry: Entry): Observable<Entry> {
    const { save, report, scheduler } = this.context
    const [id, { text, version }] = entry
    if (save === undefined) return of(entry)
    return this.#call$(() => save(id, { state: JSON.parse(text), version })).pipe(
      map(() => entry),
      catchError((cause: unknown) => {
        report('entities-store', `save failed for ${show(id)}, so the entity stays in memory: ${messageOf(cause)}`)
        // It goes to the end of the idle entities, so that it cannot keep the others from being saved.
        if (this.copy.entities.get(id) === entry[1]) this.copy.put([['entities', id, version, text]], scheduler.now())
        return EMPTY
      }),
    )
  }

  #call$<T>(call: () => PromiseLike<T> | undefined): Observable<T | undefined> {
    const { timeoutMs, scheduler } = this.context
    return defer(async () => inEmptyContext(call)).pipe(timeout({ first: timeoutMs, scheduler }))
  }
}

const oldest = (
  table: Map<string, Held>,
  isOld: (entry: Entry) => boolean,
  mustStay: (key: string) => boolean,
): Entry[] => {
  const entries: Entry[] = []
  for (const entry of table) {
    if (!isOld(entry) || entries.length === evictionsPerTurn) break
    if (!mustStay(entry[0])) entries.push(entry)
  }
  return entries
}

/** Describes what a function of the application has thrown. */
export const refusalFor = (code: Refusal['code'], thrown: unknown): Refusal => {
  try {
    return JSON.parse(textOf({ code, cause: remoteErrorOf(thrown) })) as Refusal
  } catch {
    return { code, cause: reasonOf(thrown).slice(0, 1000) }
  }
}
