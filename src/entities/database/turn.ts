import { concat, defer, EMPTY, type Observable } from 'rxjs'
import { perform } from '../../core/lib/operators.js'
import { show } from '../../lib/show.js'
import type { EntitiesContext } from '../context.js'
import { maxTimerWork } from '../runtime/activation.js'
import type { StoreFailure } from './rpcs.js'
import type { StoreRow } from '../../storage/store.js'
import type { FailedCall, StoreReply } from '../../storage/store-client.js'
import type { Database } from './database.js'
import { Transaction } from './transaction.js'
import { decodeRow, encodeRow, noRow, type Row, rowFormat } from './row.js'
import type { TurnRequest, TurnResponse, CacheEntry } from './cache-entry.js'

/** A request fails after this many conflicts, and its caller decides whether to retry. */
const maxConflicts = 8
/** A turn runs no further entity when its states have this many characters. */
const maxLength = 4 * 1024 * 1024

/** Receives the result of a turn for each of its entities. */
export interface TurnListener {
  /** The store holds this row, or has held it during the turn. The requests get their responses afterwards. */
  committed(entry: CacheEntry, row: Row, transaction: Transaction): void
  /** The turn is over for this entity. It may have requests again. */
  turnEnded(entry: CacheEntry): void
}

/** The requests of one entity in a turn, with their responses and the resulting row. */
interface Work {
  readonly entry: CacheEntry
  readonly requests: readonly TurnRequest[]
  readonly transaction: Transaction
  readonly responses: readonly TurnResponse[]
  readonly next: Row
}

/**
 * One group commit: it runs the waiting requests of several entities, with at most one load and one save. No request is
 * answered from the cache alone. A successful compare-and-set proves that the cached row was current, and a row that
 * needs no write is loaded.
 */
export class Turn {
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
      if (work !== undefined && work.next !== entry.row) this.#toSave.push(work)
      else toLoad.set(entry, work)
    }
    if (toLoad.size === 0) return EMPTY
    const entries = [...toLoad.keys()]
    return this.database.load$(entries.map(({ id }) => id)).pipe(
      perform((reply) => {
        if (reply.kind === 'store-failed') this.#fail(entries, 'load', reply)
        else for (const [entry, work] of toLoad) this.#handleLoaded(entry, reply.value.rows.get(entry.id), work)
      }),
    )
  }

  /** @param cached The work on the cached row, if there is one. It writes nothing. */
  #handleLoaded(entry: CacheEntry, stored: StoreRow | undefined, cached: Work | undefined): void {
    if (cached?.next.version === (stored?.version ?? noRow.version)) return this.#complete(cached)
    const decoded = stored === undefined ? ({ kind: 'row', row: noRow } as const) : decodeRow(stored)
    if (decoded.kind === 'unreadable') return this.#refuseUnreadable(entry, decoded.format)
    entry.row = decoded.row
    if (this.#isFull) return this.#endTurn(entry, this.#requestsOf(entry))
    const work = this.#run(entry, decoded.row)
    if (work.next === decoded.row) this.#complete(work)
    else this.#toSave.push(work)
  }

  #save$(): Observable<never> {
    const works = this.#toSave
    if (works.length === 0) return EMPTY
    const writes = works.map(({ entry, transaction, next }) => ({
      ...encodeRow(entry.id, next),
      expectedVersion: transaction.row.version,
    }))
    return this.database.save$(writes).pipe(perform((reply) => this.#handleSaved(reply)))
  }

  #handleSaved(reply: StoreReply<ReadonlySet<string>>): void {
    const entries = this.#toSave.map(({ entry }) => entry)
    if (reply.kind === 'store-failed') return this.#fail(entries, 'save', reply)
    for (const work of this.#toSave) {
      if (reply.value.has(work.entry.id)) this.#complete(work)
      else this.#retryAfterConflict(work)
    }
  }

  #run(entry: CacheEntry, row: Row): Work {
    const requests = this.#requestsOf(entry)
    const transaction = new Transaction(entry.id, row, entry.deliveredKey, this.context)
    const responses = requests.map(({ batch }): TurnResponse =>
      batch === undefined ? { kind: 'read', wasDue: transaction.wasDue } : transaction.run(batch),
    )
    this.#timerWork += transaction.timerWork
    this.#length += transaction.length
    return { entry, requests, transaction, responses, next: transaction.finish() }
  }

  #complete({ entry, requests, transaction, responses, next }: Work): void {
    entry.row = next
    if (entry.suspectIn === 'load' || next !== transaction.row) entry.suspectIn = undefined
    this.listener.committed(entry, next, transaction)
    requests.forEach(({ respond }, i) => respond(responses[i] as TurnResponse))
    this.#endTurn(entry, [])
  }

  #retryAfterConflict({ entry, requests }: Work): void {
    for (const request of requests) request.conflicts += 1
    const mayRetry = ({ conflicts }: TurnRequest): boolean => conflicts < maxConflicts
    const reason = `the row ${show(entry.id)} is locked, or other processes change it all the time`
    if (!requests.every(mayRetry)) this.context.reports.warn('store-failed', reason, 'conflict')
    this.#failOrRetry(entry, notSaved(reason), mayRetry)
  }

  /** One row may have caused the failure of a call for several, so each is tried again alone. A batch is sent again by its caller. */
  #fail(entries: readonly CacheEntry[], method: 'load' | 'save', call: FailedCall): void {
    const failure = { ...call, isSuspect: true }
    for (const entry of entries) {
      if (entry.suspectIn !== 'save') entry.suspectIn = method
      this.#failOrRetry(entry, failure, ({ batch }) => batch === undefined && entries.length > 1)
    }
  }

  #refuseUnreadable(entry: CacheEntry, version: unknown): void {
    const reason = this.context.reports.noteUnreadableRow(rowFormat, version)
    this.#failOrRetry(entry, notSaved(reason), () => false)
  }

  #failOrRetry(entry: CacheEntry, failure: StoreFailure, mayRetry: (request: TurnRequest) => boolean): void {
    const requests = this.#requestsOf(entry)
    entry.row = undefined
    for (const request of requests) if (!mayRetry(request)) request.respond(failure)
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

export const notSaved = (reason: string): StoreFailure => ({
  kind: 'store-failed',
  reason,
  isInDoubt: false,
  isSuspect: false,
})
