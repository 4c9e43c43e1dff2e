import { concat, defer, EMPTY, type Observable, timeInterval } from 'rxjs'
import { backoffMs } from '../../../lib/pure/backoff.js'
import { perform } from '../../../lib/pure/operators.js'
import { show } from '../../../lib/show.js'
import type { EntitiesContext } from '../context.js'
import { maxTimerWork } from '../runtime/timers/timer-run.js'
import { deferred } from '../runtime/activation.js'
import { lengthOfHashes } from '../runtime/idempotency.js'
import type { StoreFailure } from '../cluster/rpcs.js'
import type { FailedCall, LoadedRows, StoreReply } from '../../storage/for-features.js'
import type { Database } from '../rows/database.js'
import { Transaction } from './transaction.js'
import { decodeRow, encodeRow, noRow, type Row, rowFormat, watermarkFor } from '../rows/row.js'
import { type CacheEntry, failRequest, type TurnRequest, type TurnResponse } from './cache-entry.js'

/** A request fails after this many conflicts, and its caller decides whether to retry. */
const maxConflicts = 8
/** A turn runs no further entity when its states have this many characters. */
const maxLength = 4 * 1024 * 1024
const refusalBackoff = { firstMs: 10_000, maxMs: 60_000 }

export interface TurnListener {
  /**
   * The store holds this row, or has held it during the turn. The requests get their responses afterwards.
   *
   * @param nowMs The time at which the turn has looked for due work, in Unix ms.
   */
  committed(entry: CacheEntry, row: Row, nowMs: number): void
  /** The turn is over for this entity. It may have requests again. */
  turnEnded(entry: CacheEntry): void
}

/** The requests of one entity in a turn, with their responses and the resulting row. */
interface Work {
  readonly entry: CacheEntry
  readonly requests: readonly TurnRequest[]
  readonly transaction: Transaction
  readonly responses: readonly (TurnResponse | typeof deferred)[]
  readonly next: Row
}

/**
 * One group commit: it runs the waiting requests of several entities, with at most one load and one save. No request is
 * answered from the cache alone. A successful compare-and-set proves that the cached row was current, and a row that
 * needs no write is loaded.
 */
export class Turn {
  /** Whether a call of the store has failed. */
  hasFailed = false
  /** How long the slower of its two calls has taken. */
  longestCallMs = 0
  readonly #requests = new Map<CacheEntry, readonly TurnRequest[]>()
  readonly #toSave: Work[] = []
  /** The sums over its transactions. */
  #timerWork = 0
  #length = 0

  constructor(
    entries: readonly CacheEntry[],
    private readonly database: Database,
    private readonly listener: TurnListener,
    private readonly context: EntitiesContext,
  ) {
    for (const entry of entries) {
      this.#requests.set(entry, entry.requests)
      entry.requests = []
    }
  }

  get entityCount(): number {
    return this.#requests.size
  }

  /** Completes when the turn has ended for all its entities. Subscribe once. */
  run$(): Observable<never> {
    return concat(
      defer(() => this.#load$()),
      defer(() => this.#save$()),
    )
  }

  /**
   * Whether the turn has used up its CPU budget. The remaining entities wait for the next turn, so the process stays
   * responsive.
   */
  get #isFull(): boolean {
    return this.#timerWork >= maxTimerWork || this.#length >= maxLength
  }

  #load$(): Observable<never> {
    const toLoad = new Map<CacheEntry, Work | undefined>()
    for (const entry of this.#requests.keys()) {
      if (this.#isFull) {
        this.#endTurn(entry, this.#requestsOf(entry))
        continue
      }
      const work = entry.row && this.#run(entry, entry.row)
      if (work !== undefined && needsSave(work)) this.#toSave.push(work)
      else toLoad.set(entry, work)
    }
    if (toLoad.size === 0) return EMPTY
    const entries = [...toLoad.keys()]
    const ids = entries.map(({ id }) => id)
    return this.#timed$(this.database.load$(ids, cachedVersionsOf(entries)), (reply) => {
      if (reply.kind === 'store-failed') this.#fail(entries, 'load', reply)
      else for (const [entry, work] of toLoad) this.#handleLoaded(entry, reply.value, work)
    })
  }

  #timed$<T>(call$: Observable<T>, handleReply: (reply: T) => void): Observable<never> {
    return call$.pipe(
      timeInterval(this.context.scheduler),
      perform(({ value, interval }) => {
        this.longestCallMs = Math.max(this.longestCallMs, interval)
        handleReply(value)
      }),
    )
  }

  /** @param cached The work on the cached row, if there is one. It writes nothing. */
  #handleLoaded(entry: CacheEntry, { rows, unchanged }: LoadedRows, cached: Work | undefined): void {
    const stored = rows.get(entry.id)
    const isCurrent = unchanged.has(entry.id) || cached?.next.version === (stored ?? noRow).version
    if (cached !== undefined && isCurrent) return this.#complete(cached)
    const decoded = decodeRow(stored)
    if (decoded.kind === 'unreadable') this.#refuseUnreadable(entry, decoded.format)
    else this.#runOnLoaded(entry, decoded.row)
  }

  #runOnLoaded(entry: CacheEntry, row: Row): void {
    const requests = this.#requestsOf(entry)
    if (row.revision < entry.savedRow.revision) this.#noteRollback(entry, row)
    entry.row = row
    for (const request of requests) request.isInDoubt &&= mayInclude(row, request)
    if (!requests.every(hasConflictsLeft)) return this.#failAfterConflicts(entry)
    if (this.#isFull) return this.#endTurn(entry, requests)
    const work = this.#run(entry, row)
    if (needsSave(work)) this.#toSave.push(work)
    else this.#complete(work)
  }

  #noteRollback(entry: CacheEntry, row: Row): void {
    entry.savedRow = noRow
    const isPurgedTombstone = row === noRow && entry.publishedState === null
    if (isPurgedTombstone) return
    const problem = `the store has lost a committed version of the row ${show(entry.id)}, and possibly of others`
    const causes = 'look for a restored backup, a failover to an asynchronous replica, or a manual DELETE'
    this.context.reports.warn('entities-lost', `${problem}; ${causes}`)
  }

  #save$(): Observable<never> {
    const works = this.#toSave
    if (works.length === 0) return EMPTY
    // The spread comes last, because V8 is many times slower when it adds a property after a leading spread.
    const writes = works.map(({ entry, transaction, next }) => ({
      expectedVersion: transaction.row.version,
      ...encodeRow(entry.id, next),
    }))
    const nowMs = this.context.scheduler.now()
    const waitedMs = nowMs - Math.min(...works.map(({ requests }) => requests[0]?.sinceMs ?? nowMs))
    return this.#timed$(this.database.save$(writes, waitedMs), (reply) => this.#handleSaved(reply))
  }

  #handleSaved(reply: StoreReply<ReadonlySet<string>>): void {
    const entries = this.#toSave.map(({ entry }) => entry)
    if (reply.kind === 'store-failed') {
      for (const { transaction } of this.#toSave) transaction.activation.end(false)
      return this.#fail(entries, 'save', reply)
    }
    for (const work of this.#toSave) {
      if (reply.value.has(work.entry.id)) this.#complete(work)
      else this.#retryAfterConflict(work)
    }
  }

  #run(entry: CacheEntry, row: Row): Work {
    const requests = this.#requestsOf(entry)
    const transaction = new Transaction(entry.id, row, this.context)
    const responses = requests.map(({ batch, localCommand }) => {
      if (batch !== undefined) return transaction.run(batch)
      return localCommand === undefined ? transaction.read() : transaction.runLocal(localCommand)
    })
    this.#timerWork += transaction.activation.timerWork
    this.#length += transaction.activation.length + lengthOfHashes(row.record.usedKeys)
    entry.hasHadCommand ||= transaction.hasCommands
    const result = transaction.finish()
    // A database can show a row that its standby lacks, and only a write waits for the standby. So the reply to a retry,
    // or to a command that changes nothing, needs a save, too, unless this process has saved that row itself.
    const mayBeLost = result === row && !isDurable(row, entry)
    const mustRewrite = mayBeLost && responses.some((response) => response !== deferred && response.kind === 'results')
    const next = mustRewrite ? { ...row, version: this.database.client.nextVersion(row.version) } : result
    return { entry, requests, transaction, responses, next }
  }

  #complete({ entry, requests, transaction, responses, next }: Work): void {
    entry.row = next
    entry.backoff = undefined
    const wasSaved = next !== transaction.row
    if (wasSaved) entry.savedRow = next
    if (entry.failingIn === 'load' || wasSaved) entry.failingIn = undefined
    this.listener.committed(entry, next, transaction.nowMs)
    transaction.activation.end(wasSaved)
    const unanswered: TurnRequest[] = []
    responses.forEach((response, i) => {
      const request = requests[i] as TurnRequest
      if (response === deferred) unanswered.push(request)
      else respondTo(request, response)
    })
    this.#endTurn(entry, unanswered)
  }

  #retryAfterConflict({ entry, requests, transaction }: Work): void {
    transaction.activation.end(false)
    for (const request of requests) {
      request.conflicts += 1
      request.isInDoubt = true
    }
    entry.row = undefined
    this.#endTurn(entry, requests)
  }

  #failAfterConflicts(entry: CacheEntry): void {
    const reason = `the row ${show(entry.id)} is locked, or other processes change it all the time`
    this.context.reports.warn('store-failed', reason, 'conflict')
    this.#failOrRetry(entry, notSaved(reason), hasConflictsLeft)
  }

  /** One row may have caused the failure of a call for several, so each is tried again alone. A batch is sent again by its caller. */
  #fail(entries: readonly CacheEntry[], method: 'load' | 'save', call: FailedCall): void {
    const failure = { ...call, isFailingRow: true, isPermanent: call.isPermanent && entries.length === 1 }
    this.hasFailed = true
    for (const entry of entries) {
      if (entry.failingIn !== 'save') entry.failingIn = method
      // A read must not fail because the database refuses a command in the same turn.
      const hasRefusedBatch = call.isPermanent && this.#requestsOf(entry).some(({ batch }) => batch !== undefined)
      if (failure.isPermanent && !hasRefusedBatch) this.#backOff(entry, call.reason)
      this.#failOrRetry(entry, failure, ({ batch }) => batch === undefined && (entries.length > 1 || hasRefusedBatch))
    }
  }

  /** A refused timer has no caller to tell, and its row stays due until an operator removes the cause. */
  #backOff(entry: CacheEntry, reason: string): void {
    const { reports, scheduler, random } = this.context
    const failures = (entry.backoff?.failures ?? 0) + 1
    entry.backoff = { failures, untilMs: scheduler.now() + backoffMs(failures, refusalBackoff, random) }
    const problem = `the timers and events of ${show(entry.id)} wait until the database accepts its row`
    reports.warn('store-failed', `${problem}: ${reason}`, 'refusal')
  }

  #refuseUnreadable(entry: CacheEntry, version: unknown): void {
    const reason = this.context.reports.noteUnreadableRow(rowFormat, version)
    this.#failOrRetry(entry, notSaved(reason), () => false)
  }

  #failOrRetry(entry: CacheEntry, failure: StoreFailure, mayRetry: (request: TurnRequest) => boolean): void {
    const requests = this.#requestsOf(entry)
    entry.row = undefined
    for (const request of requests) if (!mayRetry(request)) failRequest(request, failure)
    this.#endTurn(entry, requests.filter(mayRetry))
  }

  #endTurn(entry: CacheEntry, retried: readonly TurnRequest[]): void {
    if (retried.length > 0) entry.requests = [...retried, ...entry.requests]
    this.listener.turnEnded(entry)
  }

  #requestsOf(entry: CacheEntry): readonly TurnRequest[] {
    return this.#requests.get(entry) ?? []
  }
}

const needsSave = ({ transaction, next }: Work): boolean => next !== transaction.row

/** Whether this process knows that no failover can drop the row. */
const isDurable = (row: Row, { savedRow }: CacheEntry): boolean => row === noRow || row.version === savedRow.version

const cachedVersionsOf = (entries: readonly CacheEntry[]): ReadonlyMap<string, number> =>
  new Map(entries.flatMap(({ id, row }) => (row === undefined ? [] : [[id, row.version]])))

const hasConflictsLeft = ({ conflicts }: TurnRequest): boolean => conflicts < maxConflicts

const mayInclude = (row: Row, { batch }: TurnRequest): boolean =>
  batch !== undefined && batch.number <= watermarkFor(row, batch.caller)

/** A caller sends a batch that is too old again under a new number, unless it knows that the batch may have been applied. */
const respondTo = (request: TurnRequest, response: TurnResponse): void => {
  if (request.isInDoubt === true && response.kind === 'too-old') failRequest(request, notSaved('a save had a conflict'))
  else request.respond(response)
}

export const notSaved = (reason: string): StoreFailure => ({
  kind: 'store-failed',
  reason,
  isInDoubt: false,
  isFailingRow: false,
  isPermanent: false,
})
