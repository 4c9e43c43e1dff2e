import type { Instant } from './clock.js'

/** Clock corrections are smaller. */
const leastMs = 1000

/**
 * Notices that the machine was suspended. Its monotonic clock stands still meanwhile, and its wall clock jumps forward.
 *
 * A wall clock that somebody sets forward looks the same.
 */
export class SuspendedTime {
  #offsetMs: number

  constructor(now: Instant) {
    this.#offsetMs = now.wallMs - now.monotonicMs
  }

  /** For how long the machine was suspended since the last `take`, in milliseconds. */
  since({ wallMs, monotonicMs }: Instant): number {
    const jumpMs = wallMs - monotonicMs - this.#offsetMs
    return jumpMs < leastMs ? 0 : jumpMs
  }

  /** Like `since`, and resets the measurement. */
  take(now: Instant): number {
    const suspendedMs = this.since(now)
    this.#offsetMs = now.wallMs - now.monotonicMs
    return suspendedMs
  }
}
