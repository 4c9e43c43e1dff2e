import { BoundedMap } from './bounded-map.js'

const minuteMs = 60_000
/** How many keys are remembered. */
const maxRemembered = 1024

/** A rate limiter that allows one event a minute for each key. */
export class OnceAMinute {
  readonly #lastMs = new BoundedMap<string, number>(maxRemembered)

  /** Records an event and returns true, unless the key had one in the last minute. */
  tryAcquire(key: string, nowMs: number): boolean {
    if (nowMs - (this.#lastMs.get(key) ?? -Infinity) < minuteMs) return false
    this.#lastMs.set(key, nowMs)
    return true
  }
}
