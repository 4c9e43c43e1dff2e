import {
  bindCallback,
  defer,
  EMPTY,
  exhaustMap,
  ignoreElements,
  interval,
  map,
  merge,
  type Observable,
  observeOn,
  of,
  repeat,
  startWith,
  type Subscription,
  switchMap,
  takeWhile,
} from 'rxjs'
import { KeyedSubject } from '../../core/lib/keyed-subject.js'
import type { EntitiesContext } from '../context.js'
import type { Respond } from '../protocol/bundles.js'
import {
  type Answer,
  type Batch,
  type Change,
  done,
  fullLength,
  refused,
  type Sighting,
  unconfirmed,
} from '../protocol/steps.js'
import type { Process } from '../protocol/teams.js'
import type { Copy } from './copy.js'
import { execute } from './execute.js'

/** Twice the longest time for which a caller may repeat a batch. */
const receiptLifeMs = 600_000
const maxSweepIntervalMs = 30_000
const evictionsPerTurn = 200
/** If commands do not wait for the backup, it gets the changes of this time together. A request costs more than ten changes in it. */
const lateBackupMs = 100

/**
 * Serves one shard for one epoch. Unless `waitForBackup` is off, it confirms nothing before the backup has it, not even a read: the
 * backup's answer proves that no other owner has taken over.
 */
export class Owner {
  /** The states that the backup has, by id. */
  readonly #confirmed = new KeyedSubject<string>()
  readonly #sweeps: Subscription
  /** The characters of the changes that the backup has not confirmed yet. */
  #unconfirmedLength = 0
  #isStopped = false

  /** @param resign Is called when the backup refuses or fails. It must stop this owner. */
  constructor(
    private readonly shard: number,
    private readonly copy: Copy,
    readonly backup: Process | undefined,
    private readonly context: EntitiesContext,
    private readonly resign: () => void,
  ) {
    const { idleMs, scheduler } = context
    const sweeps$ = interval(Math.min(idleMs / 2, maxSweepIntervalMs), scheduler)
    this.#sweeps = sweeps$.pipe(exhaustMap(() => this.#sweep$())).subscribe()
  }

  stop(): void {
    this.#isStopped = true
    this.#sweeps.unsubscribe()
  }

  /** Applies a batch unless it is a repetition, and responds with its results. */
  run(batch: Batch, respond: Respond<'run'>): void {
    const { copy, context } = this
    const last = copy.receipts.get(batch.caller)?.receipt
    if (last !== undefined && batch.number < last.number) return respond(unconfirmed) // the caller has given it up
    const change =
      batch.number === last?.number ? { receipt: last } : execute(batch, copy, context.clock().wallMs, context)
    const results = { kind: 'done', response: { branch: copy.branch, results: change.receipt.results } } as const
    this.#warnOfWeakBackup()
    // Even without `waitForBackup`, commands wait while the backup is behind. That bounds the changes in flight.
    if (context.waitForBackup || this.#unconfirmedLength >= fullLength) {
      this.#commit(change, ({ kind }) => respond(kind === 'done' ? results : unconfirmed))
    } else {
      this.#commit(change, () => undefined)
      respond(results)
    }
  }

  /** The confirmed state of an entity, and then its changes. */
  watch$(id: string): Observable<Sighting> {
    const { copy, context } = this
    const changes$ = this.#confirmed.of$(id)
    const states$ = defer(() => {
      const text = copy.entities.get(id)?.text ?? context.initialText
      // The backup's answer to an empty change proves that this process is still the owner.
      return this.#commit$({}).pipe(switchMap(({ kind }) => (kind === 'done' ? changes$.pipe(startWith(text)) : EMPTY)))
    })
    // The first subscription keeps the entity from being evicted while the backup confirms the read.
    return merge(changes$.pipe(ignoreElements()), states$).pipe(map((text) => ({ branch: copy.branch, text })))
  }

  /** Applies a change at once, and sends it to the backup. The answers keep the order of the changes. */
  #commit(change: Change, respond: Respond<'append'>): void {
    if (this.#isStopped) return respond(refused)
    const { shard, copy, backup, context } = this
    copy.apply(change, context.scheduler.now())
    const length = lengthOf(change)
    this.#unconfirmedLength += length
    const takeAnswer: Respond<'append'> = (answer) => {
      this.#unconfirmedLength -= length
      if (answer.kind === 'done') for (const { id, text } of change.written ?? []) this.#confirmed.next(id, text)
      else if (!this.#isStopped) this.resign()
      respond(answer)
    }
    if (backup === undefined) return takeAnswer(done)
    const step = { shard, epoch: copy.epoch, version: copy.version, change }
    const collectMs = context.waitForBackup ? 0 : lateBackupMs
    context.bundles.ask(backup, 'append', step, takeAnswer, { length, collectMs })
  }

  #commit$(change: Change): Observable<Answer> {
    return bindCallback((respond: Respond<'append'>) => this.#commit(change, respond))()
  }

  /** Removes idle entities and old receipts, a part in each turn of the event loop. */
  #sweep$(): Observable<unknown> {
    const part$ = defer(() => {
      const evicted = this.#idleEntities()
      const forgotten = this.#silentCallers()
      if (evicted.length === 0 && forgotten.length === 0) return of({ hasMore: false })
      return this.#commit$({ evicted, forgotten }).pipe(map(({ kind }) => ({ hasMore: kind === 'done' })))
    })
    return part$.pipe(
      observeOn(this.context.scheduler),
      repeat(),
      takeWhile(({ hasMore }) => hasMore),
    )
  }

  #idleEntities(): string[] {
    const untilMs = this.context.scheduler.now() - this.context.idleMs
    const ids: string[] = []
    for (const [id, { usedMs }] of this.copy.entities) {
      if (usedMs > untilMs || ids.length === evictionsPerTurn) break
      if (!this.#confirmed.isObserved(id)) ids.push(id)
    }
    return ids
  }

  #silentCallers(): Process[] {
    const untilMs = this.context.scheduler.now() - receiptLifeMs
    return [...this.copy.receipts].filter(([, { usedMs }]) => usedMs <= untilMs).map(([caller]) => caller)
  }

  #warnOfWeakBackup(): void {
    const { placement, reports } = this.context
    if (this.backup === undefined)
      reports.warn('entities-no-backup', 'they have no backup, because no other process can hold one')
    else if (placement.lacksZones && placement.candidates.length > 1)
      reports.warn('entities-one-zone', 'all processes that hold them are in one zone, so its loss takes both copies')
  }
}

const lengthOf = ({ written = [], receipt }: Change): number =>
  written.reduce((sum, { id, text }) => sum + id.length + text.length, receipt?.results.length ?? 0)
