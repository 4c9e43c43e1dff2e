import { BoundedMap } from './bounded-map.js'

/** Exponential backoff: each failure in a row doubles the wait, from `firstMs` up to `maxMs`. */
export class Backoff {
  endsMs = -Infinity
  #waitMs = 0

  constructor(
    private readonly firstMs: number,
    private readonly maxMs: number,
  ) {}

  isActive(nowMs: number): boolean {
    return nowMs < this.endsMs
  }

  /** An attempt failed. Returns the wait before the next one, in milliseconds. `limitMs` lowers the longest wait this time. */
  failed(nowMs: number, limitMs = Infinity): number {
    this.#waitMs = Math.min(this.maxMs, limitMs, Math.max(this.firstMs, 2 * this.#waitMs))
    this.endsMs = nowMs + this.#waitMs
    return this.#waitMs
  }

  succeeded(): void {
    this.#waitMs = 0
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
