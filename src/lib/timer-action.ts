import { type SchedulerAction, Subscription } from 'rxjs'

/** The function that a scheduler calls. */
export type Work<T> = (this: SchedulerAction<T>, state?: T) => void

/** The timers of a scheduler, in real or in virtual time. */
export interface Timers<Timer> {
  /** Must not call `run` before it returns. */
  readonly start: (run: () => void, delayMs: number) => Timer
  readonly cancel: (timer: Timer) => void
}

/** Scheduled work and its timer. As in RxJS, scheduling it again replaces the timer. */
export class TimerAction<T, Timer> extends Subscription implements SchedulerAction<T> {
  #timer: Timer | undefined

  constructor(
    private readonly timers: Timers<Timer>,
    private readonly work: Work<T>,
  ) {
    super()
  }

  schedule(state?: T, delayMs = 0): Subscription {
    if (this.closed) return this
    this.#cancel()
    const timer: Timer = this.timers.start(() => this.#run(timer, state), Math.max(0, delayMs))
    this.#timer = timer
    return this
  }

  override unsubscribe(): void {
    this.#cancel()
    super.unsubscribe()
  }

  #run(timer: Timer, state?: T): void {
    // In a simulated process that is busy or paused, the work may be cancelled after its timer has fired.
    if (this.#timer !== timer) return
    this.work.call(this, state)
    if (this.#timer === timer) this.unsubscribe()
  }

  #cancel(): void {
    if (this.#timer !== undefined) this.timers.cancel(this.#timer)
    this.#timer = undefined
  }
}
