import { concat, defer, EMPTY, type Observable } from 'rxjs'
import { perform } from '../../core/lib/operators.js'
import { show } from '../../lib/show.js'
import type { EntitiesContext } from '../context.js'
import { maxTimerWork } from '../runtime/activation.js'
import type { StoreFailure } from './rpcs.js'
import type { StoreRow } from '../../storage/store.js'
import type { Database, Reply } from './database.js'
import { Transaction } from './transaction.js'
import { decodeRow, encodeRow, noRow, type Row, rowFormat } from './row.js'
import type { Job, JobResponse, CacheEntry } from './cache-entry.js'

/** A job is given back to its caller after this many conflicts. */
const maxConflicts = 8
/** A turn runs no further entity when its states have this many characters. */
const maxLength = 4 * 1024 * 1024

/** Takes the entities of a turn back. */
export interface TurnListener {
  /** The store holds this row, or has held it during the turn. The jobs get their responses afterwards. */
  confirmed(slot: CacheEntry, row: Row, draft: Transaction): void
  /** The turn is over for this entity. It may have jobs again. */
  released(slot: CacheEntry): void
}

/** The jobs of one entity in a turn, and what they make of a row. */
interface Work {
  readonly slot: CacheEntry
  readonly jobs: readonly Job[]
  readonly draft: Transaction
  readonly responses: readonly JobResponse[]
  readonly next: Row
}

/**
 * Runs the waiting jobs of some entities, with at most one load and one save for all of them. No job is answered from the cache alone: a
 * save proves by its expected version that the cached row was current, and what writes nothing is loaded.
 */
export class Turn {
  readonly #jobs = new Map<CacheEntry, readonly Job[]>()
  readonly #toSave: Work[] = []
  /** The sums over its drafts. */
  #timerWork = 0
  #length = 0

  constructor(
    slots: readonly CacheEntry[],
    private readonly database: Database,
    private readonly listener: TurnListener,
    private readonly context: EntitiesContext,
  ) {
    for (const slot of slots) {
      this.#jobs.set(slot, slot.jobs)
      slot.jobs = []
    }
  }

  /** Completes when it has released all its entities. Subscribe once. */
  run$(): Observable<never> {
    return concat(
      defer(() => this.#load$()),
      defer(() => this.#save$()),
    )
  }

  /** Large states, and timers that catch up, take long. The other entities then wait for the next turn, so the process stays responsive. */
  get #isFull(): boolean {
    return this.#timerWork >= maxTimerWork || this.#length >= maxLength
  }

  #load$(): Observable<never> {
    const toLoad = new Map<CacheEntry, Work | undefined>()
    for (const slot of this.#jobs.keys()) {
      if (this.#isFull) {
        this.#release(slot, this.#jobsOf(slot))
        continue
      }
      const work = slot.row && this.#run(slot, slot.row)
      if (work !== undefined && work.next !== slot.row) this.#toSave.push(work)
      else toLoad.set(slot, work)
    }
    if (toLoad.size === 0) return EMPTY
    const slots = [...toLoad.keys()]
    return this.database.load$(slots.map(({ id }) => id)).pipe(
      perform((reply) => {
        if (reply.kind === 'store-failed') this.#fail(slots, 'load', reply)
        else for (const [slot, work] of toLoad) this.#takeLoaded(slot, reply.value.get(slot.id), work)
      }),
    )
  }

  /** @param cached The work on the cached row, if there is one. It writes nothing. */
  #takeLoaded(slot: CacheEntry, stored: StoreRow | undefined, cached: Work | undefined): void {
    if (cached?.next.version === (stored?.version ?? noRow.version)) return this.#confirm(cached)
    const decoded = stored === undefined ? ({ kind: 'row', row: noRow } as const) : decodeRow(stored)
    if (decoded.kind === 'unreadable') return this.#refuseUnreadable(slot, decoded.format)
    slot.row = decoded.row
    if (this.#isFull) return this.#release(slot, this.#jobsOf(slot))
    const work = this.#run(slot, decoded.row)
    if (work.next === decoded.row) this.#confirm(work)
    else this.#toSave.push(work)
  }

  #save$(): Observable<never> {
    const works = this.#toSave
    if (works.length === 0) return EMPTY
    const writes = works.map(({ slot, draft, next }) => ({
      ...encodeRow(slot.id, next),
      expectedVersion: draft.row.version,
    }))
    return this.database.save$(writes).pipe(perform((reply) => this.#takeSaved(reply)))
  }

  #takeSaved(reply: Reply<ReadonlySet<string>>): void {
    const slots = this.#toSave.map(({ slot }) => slot)
    if (reply.kind === 'store-failed') return this.#fail(slots, 'save', reply)
    for (const work of this.#toSave) {
      if (reply.value.has(work.slot.id)) this.#confirm(work)
      else this.#retryAfterConflict(work)
    }
  }

  #run(slot: CacheEntry, row: Row): Work {
    const jobs = this.#jobsOf(slot)
    const draft = new Transaction(slot.id, row, slot.deliveredKey, this.context)
    const responses = jobs.map(({ batch }): JobResponse =>
      batch === undefined ? { kind: 'seen', wasDue: draft.wasDue } : draft.run(batch),
    )
    this.#timerWork += draft.timerWork
    this.#length += draft.length
    return { slot, jobs, draft, responses, next: draft.finish() }
  }

  #confirm({ slot, jobs, draft, responses, next }: Work): void {
    slot.row = next
    if (slot.suspectIn === 'load' || next !== draft.row) slot.suspectIn = undefined
    this.listener.confirmed(slot, next, draft)
    jobs.forEach(({ respond }, i) => respond(responses[i] as JobResponse))
    this.#release(slot, [])
  }

  #retryAfterConflict({ slot, jobs }: Work): void {
    for (const job of jobs) job.conflicts += 1
    const mayRetry = ({ conflicts }: Job): boolean => conflicts < maxConflicts
    const reason = `the row ${show(slot.id)} is locked, or other processes change it all the time`
    if (!jobs.every(mayRetry)) this.context.reports.warn('entities-store', reason, 'conflict')
    this.#failOrRetry(slot, notSaved(reason), mayRetry)
  }

  /** One row may have caused the failure of a call for several, so each is tried again alone. A batch is sent again by its caller. */
  #fail(slots: readonly CacheEntry[], method: 'load' | 'save', failure: StoreFailure): void {
    for (const slot of slots) {
      if (slot.suspectIn !== 'save') slot.suspectIn = method
      this.#failOrRetry(slot, failure, ({ batch }) => batch === undefined && slots.length > 1)
    }
  }

  #refuseUnreadable(slot: CacheEntry, version: unknown): void {
    const reason = this.context.reports.noteUnreadableRow(rowFormat, version)
    this.#failOrRetry(slot, notSaved(reason), () => false)
  }

  #failOrRetry(slot: CacheEntry, failure: StoreFailure, mayRetry: (job: Job) => boolean): void {
    const jobs = this.#jobsOf(slot)
    slot.row = undefined
    for (const job of jobs) if (!mayRetry(job)) job.respond(failure)
    this.#release(slot, jobs.filter(mayRetry))
  }

  #release(slot: CacheEntry, retried: readonly Job[]): void {
    if (retried.length > 0) slot.jobs = [...retried, ...slot.jobs]
    this.listener.released(slot)
  }

  #jobsOf(slot: CacheEntry): readonly Job[] {
    return this.#jobs.get(slot) ?? []
  }
}

export const notSaved = (reason: string): StoreFailure => ({
  kind: 'store-failed',
  reason,
  isInDoubt: false,
  isSuspect: false,
})
