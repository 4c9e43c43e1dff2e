import { backoffMs } from './backoff.js'
import { BoundedMap } from './bounded-map.js'

/**
 * Counts consecutive failures, and knows when their backoff ends. It has no jitter, because the bounds on joining and on failure
 * detection rest on its exact waits.
 */
export class Backoff {
  endsMs = -Infinity
  #failures = 0

  constructor(
    private readonly firstMs: number,
    private readonly maxMs: number,
  ) {}

  isActive(nowMs: number): boolean {
    return nowMs < this.endsMs
  }

  /** An attempt failed. `limitMs` lowers the longest wait this time. */
  failed(nowMs: number, limitMs = Infinity): void {
    const range = { firstMs: this.firstMs, maxMs: Math.min(this.maxMs, limitMs) }
    const waitMs = backoffMs(this.#failures + 1, range)
    // The count stops at the limit, so that the wait does not jump when a lower limit ends.
    if (waitMs < range.maxMs) this.#failures += 1
    this.endsMs = nowMs + waitMs
  }

  succeeded(): void {
    this.#failures = 0
    this.endsMs = -Infinity
  }
}

const maxRemembered = 1024

/** Allows one event for each key in an interval. It forgets the oldest keys, so invented ones cannot fill the memory. */
export class RateLimiter {
  readonly #lastMs = new BoundedMap<string, number>(maxRemembered)

  constructor(private readonly options: { readonly intervalMs: number }) {}

  /** Records an event and returns true, unless the key had one in the last interval. */
  tryAcquire(key: string, nowMs: number): boolean {
    if (nowMs - (this.#lastMs.get(key) ?? -Infinity) < this.options.intervalMs) return false
    this.#lastMs.set(key, nowMs)
    return true
  }
}
