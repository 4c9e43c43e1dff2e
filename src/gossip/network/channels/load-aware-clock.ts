import { defer, filter, type Observable, repeat, type SchedulerLike, take, timer } from 'rxjs'

/** The timeouts of channels and messages suit round trips up to this time. */
const usualRoundTripMs = 250
const maxSlowdown = 6
/** A shorter rest of a timeout is not worth a further timer. */
const precisionMs = 100

/** What the failure detector has measured. */
interface Load {
  readonly awakeMs: () => number
  readonly roundTripMs: () => number
}

/**
 * Measures how long a peer takes to answer. It stops while this process is paused or overloaded, and slows down when round trips are long.
 *
 * A late answer may only be waiting for the CPU. A new connection or a relay would add load, and so cause further timeouts.
 */
export class LoadAwareClock {
  constructor(
    private readonly load: Load,
    private readonly scheduler: SchedulerLike,
  ) {}

  /** Returns a function that tells the milliseconds since this call. */
  stopwatch(): () => number {
    const startMs = this.load.awakeMs()
    return () => (this.load.awakeMs() - startMs) / this.#slowdown
  }

  /** Like `timer`, on this clock. */
  timer$(delayMs: number): Observable<unknown> {
    return defer(() => {
      const elapsedMs = this.stopwatch()
      const remainingMs = (): number => Math.round((delayMs - elapsedMs()) * this.#slowdown)
      // The round trips may get shorter meanwhile, so no single wait exceeds the delay.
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
