import { type Observable, tap } from 'rxjs'
import type { Submission } from '../cluster/rpcs.js'
import type { EntitiesContext } from '../context.js'
import { type Database, pageSize } from '../rows/database.js'
import { BatchQueue } from '../rows/batch-queue.js'
import { type CacheEntry, failRequest, type TurnRequest } from './cache-entry.js'
import { notSaved, Turn, type TurnListener } from './turn.js'

/** How many turns may run at a time, and how many entities each may have. */
export interface TurnLimits {
  readonly maxTurns: number
  readonly initialWindow: number
  /** A store may be slow whatever the size of a call, and smaller turns then only lower the throughput. */
  readonly minWindow: number
  /** How much the window grows with each entity of a successful turn. */
  readonly growth: number
}

/** Group commit: while these turns wait for the store, requests accumulate for the next one, so saves grow with the load. */
export const sharedTurns: TurnLimits = { maxTurns: 2, initialWindow: 50, minWindow: 25, growth: 1 / 2 }

/**
 * Turns for single rows that may make the store fail. If one after another succeeds, an outage was the cause, and they
 * share turns again. The limit leaves part of a pool of 10 connections to other work.
 */
export const loneTurns: TurnLimits = { maxTurns: 4, initialWindow: 1, minWindow: 1, growth: 1 / 16 }

/** A turn should be small enough that each of its calls takes only this fraction of the timeout. */
const targetLatencyShare = 0.6

/** The entities that wait for a turn, in the order of their arrival. */
export class TurnQueue {
  readonly #queue: BatchQueue<CacheEntry>
  /** How many entities the next turn may have. Like the congestion window of TCP, it starts small and follows the latency. */
  #window: number
  /** When a turn has last succeeded, in the time of the scheduler. */
  #succeededMs = -Infinity

  constructor(
    private readonly limits: TurnLimits,
    private readonly database: Database,
    private readonly listener: TurnListener,
    private readonly context: EntitiesContext,
  ) {
    this.#queue = new BatchQueue(limits.maxTurns)
    this.#window = limits.initialWindow
  }

  /** The entity must have requests, and must not be in a turn or in another queue. */
  add(entry: CacheEntry): void {
    this.#queue.add(entry)
  }

  /** Returns whether the entity has waited here. */
  remove(entry: CacheEntry): boolean {
    return this.#queue.waiting.delete(entry)
  }

  /** Returns the requests that have waited too long to their callers, and resets the window of an empty queue. */
  expire(): void {
    if (this.#queue.waiting.size === 0) this.#window = this.limits.initialWindow
    const { timeoutMs } = this.database
    const nowMs = this.context.scheduler.now()
    const isExpired = (request: TurnRequest): boolean => {
      const maxWaitMs = this.#isOnlyDelayed(request) ? Math.min(timeoutMs, request.batch.maxWaitMs) : timeoutMs
      return nowMs - request.sinceMs > maxWaitMs
    }
    const reason = 'the store is so slow that calls wait too long before they begin'
    for (const entry of this.#queue.waiting) {
      const expired = entry.requests.filter(isExpired)
      if (expired.length === 0) continue
      this.context.reports.warn('store-failed', reason, 'queue')
      entry.requests = entry.requests.filter((request) => !isExpired(request))
      const isEmpty = entry.requests.length === 0
      if (isEmpty) this.#queue.waiting.delete(entry)
      for (const request of expired) {
        if (this.#isOnlyDelayed(request)) request.respond({ kind: 'busy' })
        else failRequest(request, notSaved(reason))
      }
      if (isEmpty) this.listener.turnEnded(entry)
    }
  }

  /** Runs turns while it has a subscriber. */
  work$(): Observable<never> {
    const run$ = (entries: readonly CacheEntry[]): Observable<never> => {
      const turn = new Turn(entries, this.database, this.listener, this.context)
      return turn.run$().pipe(tap({ complete: () => this.#finish(turn) }))
    }
    return this.#queue.work$(() => Math.floor(this.#window), run$, this.context.scheduler)
  }

  /** Whether this is an unapplied batch, and the store has served others while it waited. */
  #isOnlyDelayed(request: TurnRequest): request is TurnRequest & { readonly batch: Submission } {
    return request.batch !== undefined && request.isInDoubt !== true && request.sinceMs < this.#succeededMs
  }

  #windowAfter({ hasFailed, entityCount, longestCallMs }: Turn): number {
    const { minWindow, growth } = this.limits
    if (hasFailed) return minWindow
    if (this.#queue.waiting.size === 0) return this.#window
    const affordable = (entityCount * targetLatencyShare * this.database.timeoutMs) / longestCallMs
    return Math.max(minWindow, Math.min(this.#window + growth * entityCount, affordable, pageSize))
  }

  #finish(turn: Turn): void {
    if (!turn.hasFailed) this.#succeededMs = this.context.scheduler.now()
    this.#window = this.#windowAfter(turn)
  }
}
