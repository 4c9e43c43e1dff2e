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

/** A real-time scheduler that coalesces timers: see `toSlot`. `now` returns the monotonic clock in milliseconds. */
export const processScheduler: SchedulerLike = {
  now: () => performance.now(),
  schedule: <T>(work: Work<T>, delay = 0, state?: T) => new TimedAction(work).schedule(state, delay),
}

/** Scheduled work and its timer. Scheduling it again replaces the timer. */
class TimedAction<T> extends Subscription implements SchedulerAction<T> {
  #timer: NodeJS.Timeout | undefined

  constructor(private readonly work: Work<T>) {
    super()
  }

  schedule(state?: T, delay = 0): Subscription {
    if (this.closed) return this
    clearTimeout(this.#timer)
    this.#timer = setTimeout(run, toSlot(delay), this as TimedAction<unknown>, state)
    return this
  }

  override unsubscribe(): void {
    clearTimeout(this.#timer)
    super.unsubscribe()
  }

  run(state?: T): void {
    const timer = this.#timer
    this.work.call(this, state)
    if (this.#timer === timer) this.unsubscribe()
  }
}

const run = (action: TimedAction<unknown>, state: unknown): void => action.run(state)
