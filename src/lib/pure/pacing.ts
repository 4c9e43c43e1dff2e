import { backoffMs } from './backoff.js'
import { BoundedMap } from './bounded-map.js'

/**
 * Tracks exponential backoff across consecutive failures. There's no jitter, because the time bounds for joining and
 * failure detection depend on exact delays.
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

  /** Records a failure. `limitMs` caps the delay for this attempt only. */
  failed(nowMs: number, limitMs = Infinity): void {
    const range = { firstMs: this.firstMs, maxMs: Math.min(this.maxMs, limitMs) }
    const waitMs = backoffMs(this.#failures + 1, range)
    // Stop counting failures at the cap. Otherwise, the uncapped delay would keep doubling, and the wait would jump as
    // soon as `limitMs` was lifted.
    if (waitMs < range.maxMs) this.#failures += 1
    this.endsMs = nowMs + waitMs
  }

  succeeded(): void {
    this.#failures = 0
    this.endsMs = -Infinity
  }
}

const maxRemembered = 1024

/** Allows one event per key per interval. Evicts the oldest keys, so bogus keys can't exhaust memory. */
export class RateLimiter {
  readonly #lastMs = new BoundedMap<string, number>(maxRemembered)

  constructor(private readonly options: { readonly intervalMs: number }) {}

  /** Records an event and returns true, unless the key already had an event in the last interval. */
  tryAcquire(key: string, nowMs: number): boolean {
    if (nowMs - (this.#lastMs.get(key) ?? -Infinity) < this.options.intervalMs) return false
    this.#lastMs.set(key, nowMs)
    return true
  }
}
