import { auditTime, finalize, mergeMap, type Observable, Subject } from 'rxjs'
import { handle } from '../../core/lib/operators.js'
import type { EntitiesContext } from '../context.js'
import { type Database, pageSize } from './database.js'
import type { CacheEntry } from './cache-entry.js'
import { notSaved, Turn, type TurnListener } from './turn.js'

/** How many turns may run at a time, and how many entities each may have. */
export interface TurnLimits {
  readonly maxTurns: number
  readonly maxSlots: number
}

/** While these turns wait for the store, jobs collect for the next. That is the group commit: the busier, the larger the saves. */
export const sharedTurns: TurnLimits = { maxTurns: 2, maxSlots: pageSize }

/** These leave some connections of a pool of 10 to polls and to other types. */
export const loneTurns: TurnLimits = { maxTurns: 4, maxSlots: 1 }

/** The entities that wait for a turn, in the order of their arrival. */
export class TurnQueue {
  readonly #waiting = new Set<CacheEntry>()
  readonly #changed = new Subject<void>()
  #turns = 0

  constructor(
    private readonly limits: TurnLimits,
    private readonly database: Database,
    private readonly listener: TurnListener,
    private readonly context: EntitiesContext,
  ) {}

  /** The entity must have jobs, and must not be in a turn or in another queue. */
  add(slot: CacheEntry): void {
    this.#waiting.add(slot)
    this.#planTurns()
  }

  /** Returns whether the entity has waited here. */
  remove(slot: CacheEntry): boolean {
    return this.#waiting.delete(slot)
  }

  /** Gives up the jobs that have waited for longer than a call of the store may take. They would only delay later ones. */
  expire(): void {
    const { timeoutMs } = this.database
    const sinceMs = this.context.scheduler.now() - timeoutMs
    const reason = `the store is so slow that calls wait for over ${timeoutMs} ms before they begin`
    for (const slot of this.#waiting) {
      const expired = slot.jobs.filter((job) => job.sinceMs < sinceMs)
      if (expired.length === 0) continue
      this.context.reports.warn('entities-store', reason, 'queue')
      slot.jobs = slot.jobs.filter((job) => job.sinceMs >= sinceMs)
      const isEmpty = slot.jobs.length === 0
      if (isEmpty) this.#waiting.delete(slot)
      for (const job of expired) job.respond(notSaved(reason))
      if (isEmpty) this.listener.released(slot)
    }
  }

  /** Runs turns while it has a subscriber. Each begins at the end of a turn of the event loop, with all jobs that this has brought. */
  work$(): Observable<never> {
    return this.#changed.pipe(
      auditTime(0, this.context.scheduler),
      handle<unknown, Turn>((_, emit) => {
        if (this.#canBegin) emit(this.#begin())
        this.#planTurns()
      }),
      mergeMap((turn) => turn.run$().pipe(finalize(() => this.#finish()))),
    )
  }

  get #canBegin(): boolean {
    return this.#waiting.size > 0 && this.#turns < this.limits.maxTurns
  }

  #planTurns(): void {
    if (this.#canBegin) this.#changed.next()
  }

  #begin(): Turn {
    const slots: CacheEntry[] = []
    for (const slot of this.#waiting) {
      this.#waiting.delete(slot)
      slots.push(slot)
      if (slots.length === this.limits.maxSlots) break
    }
    this.#turns += 1
    return new Turn(slots, this.database, this.listener, this.context)
  }

  #finish(): void {
    this.#turns -= 1
    this.#planTurns()
  }
}
