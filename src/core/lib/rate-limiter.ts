import { BoundedMap } from './bounded-map.js'

/** How many keys are remembered. */
const maxRemembered = 1024

/** Allows one event per interval for each key. */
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
