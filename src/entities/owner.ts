import {
  bindCallback,
  defer,
  EMPTY,
  ignoreElements,
  merge,
  type Observable,
  of,
  reduce,
  startWith,
  Subscription,
  switchMap,
} from 'rxjs'
import { KeyedSubject } from '../core/lib/keyed-subject.js'
import type { Json } from '../index.js'
import { reasonOf, show } from '../lib/show.js'
import type { Respond } from './bundles.js'
import type { EntitiesContext } from './context.js'
import { type Copy, refusalFor, Store } from './store.js'
import { type Batch, type Process, type Refusal, type Row, textOf } from './protocol.js'
import type { CommandContext } from './types.js'

/** The owner leaves the rest of a batch to the next one when it has produced this much text. */
const maxOutputLength = 1024 * 1024

/** Serves one shard until it is unsubscribed. It confirms nothing before the backup has it, not even a read, and resigns if the backup fails. */
export class Owner extends Subscription {
  readonly store: Store
  readonly #confirmed = new KeyedSubject<string>()

  constructor(
    private readonly shard: number,
    private readonly copy: Copy,
    readonly backup: Process | undefined,
    private readonly context: EntitiesContext,
    private readonly resign: () => void,
  ) {
    super()
    this.store = new Store(copy, context, this.#commit, (id) => this.#confirmed.isObserved(id))
    this.add(this.store)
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
    const { copy, context, store } = this
    const changes$ = this.#confirmed.of$(id)
    const read$ = defer(() => {
      const text = copy.entities.get(id)?.text ?? context.initialText
      const confirmed$ = bindCallback(this.#commit)([])
      return confirmed$.pipe(switchMap((isConfirmed) => (isConfirmed ? changes$.pipe(startWith(text)) : EMPTY)))
    })
    const states$ = store.loaded$(id).pipe(switchMap((refusal) => (refusal ? of(refusal) : read$)))
    // The first subscription keeps the entity in memory while the backup confirms the read.
    return merge(changes$.pipe(ignoreElements()), states$)
  }

  /** Returns the rows to write, the last of which holds the results. */
  #execute({ caller, number, commands }: Batch): Row[] {
    const { copy, context } = this
    const changed = new Map<string, Row & { readonly 3: string }>()
    const nowMs = context.clock().wallMs
    let outputLength = 0
    const results = commands.map(([id, command]): string => {
      const obstacle = outputLength > maxOutputLength ? null : this.store.obstacleOf(id)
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
