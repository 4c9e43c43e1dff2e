import { Subject } from 'rxjs'
import { type Clock, minSuspensionMs } from '../../../lib/pure/clock.js'
import type { MapEntry } from './entries.js'

/**
 * Keeps TTLs running at their normal pace when the wall clock is stepped. A suspend isn't a step, so it counts toward
 * TTLs. A dated expiry is a date rather than a TTL, so it follows the wall clock.
 */
export class ClockSteps {
  /** The sum of all steps up to the last reading of the clock. */
  #steppedMs = 0
  /** How far the wall clock was ahead of the elapsed time at that reading. */
  #leadMs: number | undefined
  /** How much of each entry's TTL passed during freezes, which at first look like steps. */
  readonly #frozenMs = new WeakMap<MapEntry, number>()
  readonly #steps = new Subject<void>()
  /** Emits during the reading that reveals a step. */
  readonly steps$ = this.#steps.asObservable()

  /** @param ignoresSteps Makes all expiries follow the wall clock. */
  constructor(
    private readonly clock: Clock,
    private readonly ignoresSteps: boolean,
  ) {}

  /** The node's clock, with all steps taken out of `wallMs`. */
  readonly steadyClock: Clock = () => {
    const now = this.#read()
    return this.#steppedMs === 0 ? now : { ...now, wallMs: now.wallMs - this.#steppedMs }
  }

  /** Reads the actual wall clock. Until the next reading, `tagged` and `adjusted` refer to this one. */
  readonly wallMs = (): number => this.#read().wallMs

  /** Returns when a value disappears, on `steadyClock`. */
  deadlineOf(entry: MapEntry): number {
    const { visibleUntil = Infinity, isDated, steppedMs = 0 } = entry
    if (visibleUntil === 0) return -Infinity
    return visibleUntil - (isDated === true ? this.#steppedMs : steppedMs + (this.#frozenMs.get(entry) ?? 0))
  }

  /**
   * Counts a freeze toward the TTLs of the entries that were written by the wall time `afterMs`. Some may have reached us
   * after the freeze, so none is shortened past its `expiresAt`.
   */
  countFreeze(forMs: number, afterMs: number, entries: Iterable<MapEntry>): void {
    if (this.ignoresSteps) return
    this.#read()
    for (const entry of entries) {
      if (entry.expiresAt === undefined || entry.stamp / 1000 > afterMs) continue
      const lateMs = Math.min(Math.floor(forMs), this.deadlineOf(entry) + this.#steppedMs - entry.expiresAt)
      if (lateMs > 0) this.#frozenMs.set(entry, (this.#frozenMs.get(entry) ?? 0) + lateMs)
    }
  }

  isVisible(entry: MapEntry | undefined): boolean {
    return entry?.value !== undefined && this.steadyClock().wallMs < this.deadlineOf(entry)
  }

  /** Records that a new entry's `visibleUntil` already includes the steps so far. */
  tagged(entry: MapEntry): MapEntry {
    return this.#steppedMs === 0 || entry.visibleUntil === undefined ? entry : { ...entry, steppedMs: this.#steppedMs }
  }

  /** Returns the entry with its `visibleUntil` moved by the steps since it was tagged. */
  adjusted(entry: MapEntry): MapEntry {
    const { visibleUntil = 0, steppedMs = 0 } = entry
    if (steppedMs === this.#steppedMs || visibleUntil === 0) return entry
    const adjustedMs = Math.min(this.deadlineOf(entry) + this.#steppedMs, Number.MAX_SAFE_INTEGER)
    return { ...entry, visibleUntil: adjustedMs, steppedMs: this.#steppedMs }
  }

  #read(): ReturnType<Clock> {
    const now = this.clock()
    const leadMs = now.wallMs - now.monotonicMs - (now.sleptMs ?? 0)
    const stepMs = Math.round(leadMs - (this.#leadMs ?? leadMs))
    this.#leadMs = leadMs
    if (Math.abs(stepMs) < minSuspensionMs || this.ignoresSteps) return now
    this.#steppedMs += stepMs
    this.#steps.next()
    return now
  }
}
