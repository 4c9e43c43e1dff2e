import { type SchedulerAction, type SchedulerLike, Subscription } from 'rxjs'

/** Coalesced timers fire at multiples of this time. */
export const slotMs = 50

/** Delays shorter than this many slots are not changed. */
const fewSlots = 8

/**
 * Timer coalescing: changes a long delay by at most half a slot, so that the timers of this process fire together.
 *
 * For an idle node, waking up costs as much CPU as the work that follows.
 *
 * @example setTimeout(look, toSlot(6_000))
 */
export const toSlot = (delayMs: number): number => {
  if (delayMs < fewSlots * slotMs) return Math.max(0, delayMs) // Node 22 and later warn about a negative delay
  const nowMs = performance.now()
  return Math.round((nowMs + delayMs) / slotMs) * slotMs - nowMs
}

type Work<T> = (this: SchedulerAction<T>, state?: T) => void

/**
 * A real-time scheduler. Work without a delay runs at the end of this turn of the event loop: `asyncScheduler` would wait for a
 * millisecond, and `asapScheduler` for the current callback alone. `now` returns the monotonic clock in milliseconds.
 */
const realTime = (adjust: (delayMs: number) => number): SchedulerLike => ({
  now: () => performance.now(),
  schedule: <T>(work: Work<T>, delay = 0, state?: T) => new TimedAction(work, adjust).schedule(state, delay),
})

/** Coalesces timers: see `toSlot`. */
export const processScheduler = realTime(toSlot)

/** Keeps each delay as it is, for the timeouts that an application sets. */
export const exactScheduler = realTime((delayMs) => delayMs)

/** Scheduled work and its timer. Scheduling it again replaces the timer. */
class TimedAction<T> extends Subscription implements SchedulerAction<T> {
  #timeout: NodeJS.Timeout | undefined
  #immediate: NodeJS.Immediate | undefined

  constructor(
    private readonly work: Work<T>,
    private readonly adjust: (delayMs: number) => number,
  ) {
    super()
  }

  schedule(state?: T, delay = 0): Subscription {
    if (this.closed) return this
    this.#cancel()
    const run = (): void => this.#run(state)
    if (delay <= 0) this.#immediate = setImmediate(run)
    else this.#timeout = setTimeout(run, this.adjust(delay))
    return this
  }

  override unsubscribe(): void {
    this.#cancel()
    super.unsubscribe()
  }

  #run(state?: T): void {
    this.#timeout = this.#immediate = undefined
    this.work.call(this, state)
    if (!this.#isWaiting) this.unsubscribe()
  }

  get #isWaiting(): boolean {
    return this.#timeout !== undefined || this.#immediate !== undefined
  }

  #cancel(): void {
    clearTimeout(this.#timeout)
    clearImmediate(this.#immediate)
    this.#timeout = this.#immediate = undefined
  }
}
