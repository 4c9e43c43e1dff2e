import { type SchedulerAction, type SchedulerLike, Subscription } from 'rxjs'
import { toSlot } from '../lib/timer-slots.js'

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
