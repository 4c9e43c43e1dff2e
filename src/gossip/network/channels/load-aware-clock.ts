import { defer, filter, type Observable, repeat, type SchedulerLike, take, timer } from 'rxjs'

/** Channel and message timeouts are tuned for round trips of up to this long. */
const usualRoundTripMs = 250
const maxSlowdown = 6
/** If a timeout has less than this much time left, it isn't worth setting another timer. */
const precisionMs = 100

/** Load measurements from the failure detector. */
interface Load {
  readonly awakeMs: () => number
  readonly roundTripMs: () => number
}

/**
 * A clock for timing peers' responses. It stops while one of this node's timers is more than 125 ms late, which happens
 * during a pause or an overload. It also slows down when round trips are long.
 *
 * Under load, a late response may just be waiting for CPU time. Timing out would make us reconnect or use a relay,
 * which would add load and cause more timeouts.
 */
export class LoadAwareClock {
  constructor(
    private readonly load: Load,
    private readonly scheduler: SchedulerLike,
  ) {}

  /** Returns a function that reports the milliseconds elapsed since this call. */
  stopwatch(): () => number {
    const startMs = this.load.awakeMs()
    return () => (this.load.awakeMs() - startMs) / this.#slowdown
  }

  /** Like RxJS's `timer`, but uses this clock. */
  timer$(delayMs: number): Observable<unknown> {
    return defer(() => {
      const elapsedMs = this.stopwatch()
      const remainingMs = (): number => Math.round((delayMs - elapsedMs()) * this.#slowdown)
      // Recheck at least every `delayMs`. If round trips speed up while we wait, the deadline moves closer.
      return defer(() => timer(Math.min(delayMs, remainingMs()), this.scheduler)).pipe(
        repeat(),
        filter(() => remainingMs() < precisionMs),
        take(1),
      )
    })
  }

  get #slowdown(): number {
    return Math.min(maxSlowdown, Math.max(1, this.load.roundTripMs() / usualRoundTripMs))
  }
}
