import {
  bindCallback,
  catchError,
  defer,
  EMPTY,
  exhaustMap,
  first,
  from,
  interval,
  map,
  merge,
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
import { KeyedSubject } from '../core/lib/keyed-subject.js'
import { inEmptyContext } from '../lib/async-context.js'
import { messageOf, reasonOf, show } from '../lib/show.js'
import { remoteErrorOf } from '../messages/calls/request-error.js'
import type { Respond } from './bundles.js'
import type { EntitiesContext } from './context.js'
import { type Refusal, type Row, type Table, textOf, type Topics } from './protocol.js'

/** A row in memory. */
interface Held {
  readonly version: number
  readonly text: string
  /** When it was last written, by the scheduler of this node. */
  readonly usedMs: number
}

/** A turn of the event loop may handle a page of each shard, so pages are small. */
const [maxPageRows, maxPageLength] = [200, 128 * 1024]

/** One of the two copies of a shard. The entities are in the order of use, so the idle ones come first. */
export class Copy {
  readonly entities = new Map<string, Held>()
  readonly callers = new Map<string, Held>()
  branch = ''
  epoch = 0
  version = 0

  /** The higher version of a row stays, so this also merges two branches. */
  put(rows: readonly Row[], nowMs: number): void {
    for (const [table, key, version, text, idleMs = 0] of rows) {
      if (text !== null && version < (this[table].get(key)?.version ?? 0)) continue
      // Deleting the only row of a table makes V8 allocate a new one. A shard has few callers, so they need no order.
      if (text === null || table === 'entities') this[table].delete(key)
      if (text !== null) this[table].set(key, { version, text, usedMs: nowMs - idleMs })
    }
  }

  *pages(nowMs: number): Generator<Topics['page']['response'], undefined> {
    let [rows, length] = [[] as Row[], 0]
    for (const table of ['callers', 'entities'] satisfies Table[]) {
      for (const [key, { version, text, usedMs }] of this[table]) {
        rows.push([table, key, version, text, Math.floor(nowMs - usedMs)])
        length += key.length + text.length
        if (rows.length < maxPageRows && length < maxPageLength) continue
        yield { rows, isLast: false }
        ;[rows, length] = [[], 0]
      }
    }
    yield { rows, isLast: true }
  }
}

type Entry = readonly [key: string, held: Held]

/** Twice the longest time for which a caller may repeat a batch. */
const callerMemoryMs = 600_000
/** After a failed `load`, the commands for that entity fail for this long without another attempt. */
const failureMemoryMs = 1000
/** For each shard. */
const [concurrentSaves, evictionsPerTurn] = [2, 200]

/** Moves the entities of one shard between memory and the application's database, for as long as one owner serves. */
export class Store extends Subscription {
  /** `null` while a load runs, and then its failure. */
  readonly #loads = new Map<string, Refusal | null>()
  readonly #loadEnds = new KeyedSubject<void>()

  constructor(
    private readonly copy: Copy,
    private readonly context: EntitiesContext,
    private readonly commit: (rows: readonly Row[], respond: Respond<'append'>) => void,
    isWatched: (id: string) => boolean,
  ) {
    super()
    const { idleMs, scheduler } = context
    const sweeps$ = interval(Math.min(idleMs, 60_000) / 2, scheduler)
    this.add(sweeps$.pipe(exhaustMap(() => this.evict$(idleMs, isWatched))).subscribe())
  }

  /** Why an entity cannot take commands: `null` while it is being loaded. Begins the load of an absent entity. */
  obstacleOf(id: string): Refusal | null | undefined {
    if (this.context.load === undefined || this.copy.entities.has(id)) return undefined
    if (!this.#loads.has(id)) this.add(this.#load$(id).subscribe(() => this.#loads.delete(id)))
    return this.#loads.get(id) ?? null
  }

  /** Emits when the entity is in memory, or why its load has failed. */
  loaded$(id: string): Observable<Refusal | undefined> {
    return merge(this.#loadEnds.of$(id), [0]).pipe(
      map(() => this.obstacleOf(id)),
      first((obstacle) => obstacle !== null),
    )
  }

  /** Saves and removes entities, by default all, a part in each turn. It also removes the results of long silent callers. */
  evict$(idleMs = -Infinity, mustStay: (id: string) => boolean = () => false): Observable<unknown> {
    const { copy, context } = this
    const commit$ = bindCallback(this.commit)
    const part$ = defer(() => {
      const nowMs = context.scheduler.now()
      const idle: Entry[] = []
      for (const [id, held] of copy.entities) {
        if (held.usedMs > nowMs - idleMs || idle.length === evictionsPerTurn) break
        if (!mustStay(id)) idle.push([id, held])
      }
      const silent = [...copy.callers].filter(([, { usedMs }]) => usedMs <= nowMs - callerMemoryMs)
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
        const text = saved === undefined ? initialText : textOf(saved.state)
        this.commit([['entities', id, saved?.version ?? 0, text]], () => undefined)
        this.#loadEnds.next(id)
      }),
      catchError((cause: unknown) => {
        report('entities-store', `load failed for ${show(id)}: ${messageOf(cause)}`)
        this.#loads.set(id, refusalFor('LOAD_FAILED', cause))
        this.#loadEnds.next(id)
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

/** Describes what a function of the application has thrown. */
export const refusalFor = (code: Refusal['code'], thrown: unknown): Refusal => {
  try {
    return JSON.parse(textOf({ code, cause: remoteErrorOf(thrown) })) as Refusal
  } catch {
    return { code, cause: reasonOf(thrown).slice(0, 1000) }
  }
}
