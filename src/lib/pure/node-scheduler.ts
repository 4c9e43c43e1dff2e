import { type SchedulerAction, type SchedulerLike, Subscription } from 'rxjs'
import type { Instant, NodeInstant } from './clock.js'
import { LazyDeletionHeap } from './heap.js'

/** Converting between the two clocks may round a time up, and must not postpone a timer that is due. */
const roundingMs = 1e-3

interface NodeTimer {
  readonly dueMs: number
  /** Timers that are due together run in the order in which they were set. */
  readonly order: number
  readonly action: Subscription
  readonly run: () => void
}

/**
 * The time and the timers of one node. It has no timer of its own: the node moves it with each input, so a run can be repeated exactly.
 *
 * Its time is the awake time, which never runs more than `toleranceMs` past a timer that has not fired. So it stops while the process
 * is paused or overloaded, and no timeout blames a peer for that (the local health of Lifeguard, Dadgar et al. 2017).
 */
export class NodeScheduler implements SchedulerLike, NodeInstant {
  monotonicMs: number
  wallMs: number
  awakeMs: number
  /** How far the awake time is behind the monotonic clock. */
  #lostMs = 0
  #order = 0
  readonly #timers = new LazyDeletionHeap<NodeTimer>(
    (a, b) => (a.dueMs - b.dueMs || a.order - b.order) < 0,
    ({ action }) => !action.closed,
  )

  constructor(
    { monotonicMs, wallMs }: Instant,
    private readonly toleranceMs: number,
  ) {
    this.monotonicMs = monotonicMs
    this.awakeMs = monotonicMs
    this.wallMs = wallMs
  }

  now(): number {
    return this.awakeMs
  }

  /** When the next timer is due, on the monotonic clock; `Infinity` if there is none. */
  get dueMs(): number {
    return (this.#timers.firstCurrent()?.dueMs ?? Infinity) + this.#lostMs
  }

  /** The awake time that `moveTo` would reach. */
  awakeMsAt({ monotonicMs }: Instant): number {
    return Math.max(this.awakeMs, Math.min(monotonicMs, this.dueMs + this.toleranceMs) - this.#lostMs)
  }

  /** By how many milliseconds the awake time would fall behind in `moveTo`. */
  lostMsAt({ monotonicMs }: Instant): number {
    return Math.max(0, monotonicMs - this.dueMs - this.toleranceMs)
  }

  /** Moves the time, and runs no timer. */
  moveTo(now: Instant): void {
    const { monotonicMs, wallMs } = now
    this.#lostMs += this.lostMsAt(now)
    this.monotonicMs = monotonicMs
    this.wallMs = wallMs
    this.awakeMs = Math.max(this.awakeMs, monotonicMs - this.#lostMs)
  }

  /** Runs the timers that are due, including those that they set without a delay. */
  runDue(): void {
    while (this.dueMs <= this.monotonicMs + roundingMs) {
      const { dueMs, run } = this.#timers.pop() as NodeTimer
      // A timer must never find that its time has not come: it would wait for the rest, which is due at once, and so on forever.
      this.awakeMs = Math.max(this.awakeMs, dueMs)
      run()
    }
  }

  /** RxJS schedules an action again only while it runs, so each action has at most one timer. */
  schedule<T>(work: (this: SchedulerAction<T>, state?: T) => void, delayMs = 0, state?: T): Subscription {
    let dueMs = this.awakeMs
    const schedule = (state?: T, delayMs = 0): Subscription => {
      // An interval counts from its last due time, so it does not drift if each tick is a little late.
      dueMs = (dueMs + delayMs > this.awakeMs ? dueMs : this.awakeMs) + Math.max(0, delayMs)
      this.#timers.push({ dueMs, order: this.#order++, action, run: () => work.call(action, state) })
      return action
    }
    const action: SchedulerAction<T> = Object.assign(new Subscription(), { schedule })
    return schedule(state, delayMs)
  }
}
