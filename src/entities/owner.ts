import {
  bindCallback,
  catchError,
  defer,
  EMPTY,
  exhaustMap,
  first,
  ignoreElements,
  interval,
  map,
  merge,
  mergeMap,
  type Observable,
  observeOn,
  of,
  repeat,
  startWith,
  Subscription,
  switchMap,
  takeWhile,
  timeout,
  timer,
  toArray,
} from 'rxjs'
import { KeyedSubject } from '../core/lib/keyed-subject.js'
import type { Json } from '../index.js'
import { inEmptyContext } from '../lib/async-context.js'
import { messageOf, reasonOf, show } from '../lib/show.js'
import { remoteErrorOf } from '../messages/calls/request-error.js'
import type { Respond } from './bundles.js'
import type { EntitiesContext } from './context.js'
import { type Batch, type Copy, type Held, type Process, type Refusal, type Row, textOf } from './protocol.js'
import type { CommandContext } from './types.js'

/** The owner leaves the rest of a batch to the next one when it has produced this much text. */
const maxOutputLength = 1024 * 1024
/** Twice the longest time for which a caller may repeat a batch. */
const callerMemoryMs = 600_000
/** After a failed `load`, the commands for that entity fail for this long without another attempt. */
const failureMemoryMs = 1000
/** For each shard. */
const [concurrentSaves, evictionsPerTurn] = [2, 200]

type Entry = readonly [key: string, held: Held]

/**
 * Serves one shard for one epoch, and moves its entities between memory and the application's database. It confirms nothing before the
 * backup has it, not even a read, and resigns if the backup fails. Unsubscribing stops it.
 */
export class Owner extends Subscription {
  readonly #confirmed = new KeyedSubject<string>()
  /** `null` while a load runs, and then its failure. */
  readonly #loads = new Map<string, Refusal | null>()
  readonly #loadEnds = new KeyedSubject<void>()

  constructor(
    private readonly shard: number,
    private readonly copy: Copy,
    readonly backup: Process | undefined,
    private readonly context: EntitiesContext,
    private readonly resign: () => void,
  ) {
    super()
    const { idleMs, scheduler } = context
    const sweeps$ = interval(Math.min(idleMs, 60_000) / 2, scheduler)
    this.add(sweeps$.pipe(exhaustMap(() => this.evict$(idleMs, (id) => this.#confirmed.isObserved(id)))).subscribe())
  }

  /** Applies a batch unless it is a repetition. Responds with its results, or with `null` if the caller should ask again. */
  run(batch: Batch, respond: Respond<'run'>): void {
    const { copy, context } = this
    const last = copy.callers.get(batch.caller)
    const rows = (last?.version ?? 0) < batch.number ? this.#execute(batch) : []
    const results = rows.at(-1)?.[3] ?? (last?.version === batch.number ? last.text : null)
    if (this.backup === undefined)
      context.report('entities-no-backup', 'they have no backup, because no other process can hold one')
    this.#commit(rows, (isConfirmed) => context.waitForBackup && respond(isConfirmed && results))
    if (!context.waitForBackup) respond(results)
  }

  /** The confirmed states of an entity. */
  watch$(id: string): Observable<string | Refusal> {
    const { copy, context } = this
    const changes$ = this.#confirmed.of$(id)
    const read$ = defer(() => {
      const text = copy.entities.get(id)?.text ?? context.initialText
      const confirmed$ = bindCallback(this.#commit)([])
      return confirmed$.pipe(switchMap((isConfirmed) => (isConfirmed ? changes$.pipe(startWith(text)) : EMPTY)))
    })
    const states$ = merge(this.#loadEnds.of$(id), [0]).pipe(
      map(() => this.#obstacleOf(id)),
      first((obstacle) => obstacle !== null),
      switchMap((refusal) => (refusal ? of(refusal) : read$)),
    )
    // The first subscription keeps the entity in memory while the backup confirms the read.
    return merge(changes$.pipe(ignoreElements()), states$)
  }

  /** Saves and removes entities, by default all, a part in each turn. It also removes the results of long silent callers. */
  evict$(idleMs = -Infinity, mustStay: (id: string) => boolean = () => false): Observable<unknown> {
    const { copy, context } = this
    const commit$ = bindCallback(this.#commit)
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
        switchMap((isConfirmed) => (isConfirmed ? idle : [])),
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

  /** Returns the rows to write, the last of which holds the results. */
  #execute({ caller, number, commands }: Batch): Row[] {
    const { copy, context } = this
    const changed = new Map<string, Row & { readonly 3: string }>()
    const nowMs = context.clock().wallMs
    let outputLength = 0
    const results = commands.map(([id, command]): string => {
      const obstacle = outputLength > maxOutputLength ? null : this.#obstacleOf(id)
      if (obstacle !== undefined) return JSON.stringify(obstacle)
      const held = copy.entities.get(id)
      const [, , version = held?.version ?? 0, text = held?.text ?? context.initialText] = changed.get(id) ?? []
      const { state = text, result } = apply(text, command, { id, nowMs }, context)
      // An unchanged entity is written, too, so that neither holder takes it for idle.
      if (state !== text || (held !== undefined && context.idleMs < Infinity))
        changed.set(id, ['entities', id, version + Number(state !== text), state])
      outputLength += state.length + result.length
      return result
    })
    return [...changed.values(), ['callers', caller, number, `[${results.join()}]`]]
  }

  /** Applies a change at once, and sends it to the backup. Responds whether the backup has it. Confirmations keep their order. */
  readonly #commit = (rows: readonly Row[], respond: Respond<'append'>): void => {
    if (this.closed) return respond(null)
    const { shard, copy, backup, context } = this
    copy.put(rows, context.scheduler.now())
    const change = { shard, epoch: copy.epoch, version: ++copy.version, rows }
    const appended: Respond<'append'> = (isAppended) => {
      if (isAppended)
        for (const [table, id, , text] of rows)
          if (table === 'entities' && text !== null) this.#confirmed.next(id, text)
      if (!isAppended && !this.closed) this.resign()
      respond(isAppended)
    }
    if (backup === undefined) return appended(true)
    const length = rows.reduce((sum, [, key, , text]) => sum + key.length + (text?.length ?? 0), 0)
    context.bundles.ask(backup, 'append', change, appended, length)
  }

  /** Why an entity cannot take commands: `null` while it is being loaded. Begins the load of an absent entity. */
  #obstacleOf(id: string): Refusal | null | undefined {
    if (this.context.load === undefined || this.copy.entities.has(id)) return undefined
    if (!this.#loads.has(id)) this.add(this.#load$(id).subscribe(() => this.#loads.delete(id)))
    return this.#loads.get(id) ?? null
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
        this.#commit([['entities', id, saved?.version ?? 0, text]], () => undefined)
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

/** One command, on JSON texts. So a reducer that changes its argument and then throws has changed nothing. */
const apply = (
  text: string,
  command: string,
  about: CommandContext,
  { codec, reduce }: EntitiesContext,
): { readonly state?: string | undefined; readonly result: string } => {
  let code: Refusal['code'] = 'INVALID_COMMAND'
  try {
    const decoded = codec.decode((JSON.parse(command) as { command: Json }).command)
    code = 'REDUCER_FAILED'
    const outcome = reduce(JSON.parse(text), decoded, about)
    code = 'INVALID_OUTCOME'
    if (!isOutcome(outcome)) throw new Error(`the reducer must return { state, reply } at once, not ${show(outcome)}`)
    const { state, reply } = outcome
    return { state: state === undefined ? undefined : textOf(state), result: textOf({ reply }) }
  } catch (cause) {
    return {
      result: JSON.stringify(code === 'REDUCER_FAILED' ? refusalFor(code, cause) : { code, cause: reasonOf(cause) }),
    }
  }
}

/** A reducer that returns the bare state, or a promise, would otherwise change nothing in silence. */
const isOutcome = (outcome: unknown): boolean =>
  Object.prototype.toString.call(outcome) === '[object Object]' &&
  Object.keys(outcome as object).every((key) => key === 'state' || key === 'reply')

const refusalFor = (code: Refusal['code'], thrown: unknown): Refusal => {
  try {
    return JSON.parse(textOf({ code, cause: remoteErrorOf(thrown) })) as Refusal
  } catch {
    return { code, cause: reasonOf(thrown).slice(0, 1000) }
  }
}
