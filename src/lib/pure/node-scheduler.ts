import { type SchedulerAction, type SchedulerLike, Subscription } from 'rxjs'
import type { Instant, NodeInstant } from './clock.js'
import { LazyDeletionHeap } from './heap.js'

/** Tolerance for rounding errors when converting between the two clocks, so a due timer isn't postponed. */
const roundingMs = 1e-3

interface NodeTimer {
  readonly dueMs: number
  /** Timers that are due together run in the order in which they were set. */
  readonly order: number
  readonly action: Subscription
  readonly run: () => void
}

/**
 * A node's clock and timers. It uses no real timers: the node advances it on each input, which makes runs reproducible.
 *
 * It runs on awake time, which stops advancing once a timer is `toleranceMs` overdue. Time therefore stands still while
 * the process is paused or overloaded, so timeouts don't blame peers for our own delays (Lifeguard's local health,
 * Dadgar et al. 2017).
 */
export class NodeScheduler implements SchedulerLike, NodeInstant {
  monotonicMs: number
  wallMs: number
  sleptMs: number
  awakeMs: number
  /** How far the awake time is behind the monotonic clock. */
  #lostMs = 0
  #order = 0
  readonly #timers = new LazyDeletionHeap<NodeTimer>(
    (a, b) => (a.dueMs - b.dueMs || a.order - b.order) < 0,
    ({ action }) => !action.closed,
  )

  constructor(
    { monotonicMs, wallMs, sleptMs = 0 }: Instant,
    private readonly toleranceMs: number,
  ) {
    this.monotonicMs = monotonicMs
    this.awakeMs = monotonicMs
    this.wallMs = wallMs
    this.sleptMs = sleptMs
  }

  now(): number {
    return this.awakeMs
  }

  /** When the next timer is due, on the monotonic clock; `Infinity` if there is none. */
  get dueMs(): number {
    return (this.#timers.firstCurrent()?.dueMs ?? Infinity) + this.#lostMs
  }

  /** Returns what the awake time would be after calling `moveTo` with this instant. */
  awakeMsAt({ monotonicMs }: Instant): number {
    return Math.max(this.awakeMs, Math.min(monotonicMs, this.dueMs + this.toleranceMs) - this.#lostMs)
  }

  /** Returns how much of the time since the last `moveTo` counts as a pause rather than as awake time. */
  lostMsAt({ monotonicMs }: Instant): number {
    return Math.max(0, monotonicMs - this.dueMs - this.toleranceMs)
  }

  /** Advances the clock without running timers. */
  moveTo(now: Instant): void {
    const { monotonicMs, wallMs, sleptMs = 0 } = now
    this.#lostMs += this.lostMsAt(now)
    this.monotonicMs = monotonicMs
    this.wallMs = wallMs
    this.sleptMs = sleptMs
    this.awakeMs = Math.max(this.awakeMs, monotonicMs - this.#lostMs)
  }

  /** Runs all due timers, including any zero-delay timers they schedule. */
  runDue(): void {
    while (this.dueMs <= this.monotonicMs + roundingMs) {
      const { dueMs, run } = this.#timers.pop() as NodeTimer
      // Rounding can leave the clock just short of the deadline. A timer that saw this would conclude that it fired
      // early, and could keep rescheduling itself forever.
      this.awakeMs = Math.max(this.awakeMs, dueMs)
      run()
    }
  }

  /**
   * Schedules work in awake time. Rescheduling doesn't have to cancel the previous timer, because RxJS only reschedules
   * an action while it's running, by which time that timer has fired.
   */
  schedule<T>(work: (this: SchedulerAction<T>, state?: T) => void, delayMs = 0, state?: T): Subscription {
    let dueMs = this.awakeMs
    const schedule = (state?: T, delayMs = 0): Subscription => {
      // Measure an interval from its last due time, so it doesn't drift when ticks are slightly late.
      dueMs = (dueMs + delayMs > this.awakeMs ? dueMs : this.awakeMs) + Math.max(0, delayMs)
      this.#timers.push({ dueMs, order: this.#order++, action, run: () => work.call(action, state) })
      return action
    }
    const action: SchedulerAction<T> = Object.assign(new Subscription(), { schedule })
    return schedule(state, delayMs)
  }
}
