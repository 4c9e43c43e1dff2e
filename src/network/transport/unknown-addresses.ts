import { BoundedMap } from '../../core/lib/bounded-map.js'

/** How many unknown addresses a node may contact at once. Joining a large cluster takes about 20. */
const burst = 64

/** How many more it may contact each second. */
const perSecond = 16

/** An unknown address counts once in this time. */
const allowedForMs = 5000

const maxRemembered = 4096

/**
 * Limits how fast a node contacts addresses at which it has never reached anybody. Peers learn addresses from each other: without a limit,
 * somebody who invents peers could make a whole cluster flood a third host.
 */
export class UnknownAddresses {
  readonly #allowedUntilMs = new BoundedMap<string, number>(maxRemembered)
  #tokens = burst
  #refilledMs = performance.now()

  /** Whether a message may go to that address now. */
  tryAcquire(address: string): boolean {
    const nowMs = performance.now()
    if (nowMs < (this.#allowedUntilMs.get(address) ?? -Infinity)) return true
    this.#tokens = Math.min(burst, this.#tokens + ((nowMs - this.#refilledMs) / 1000) * perSecond)
    this.#refilledMs = nowMs
    if (this.#tokens < 1) return false
    this.#tokens -= 1
    this.#allowedUntilMs.set(address, nowMs + allowedForMs)
    return true
  }

  /** A node answered at that address. */
  reached(address: string): void {
    this.#allowedUntilMs.set(address, Infinity)
  }
}

/** The report for a message that this limit stopped. */
export const tooManyUnknown = `more than ${perSecond} unknown addresses a second; the message is lost`
