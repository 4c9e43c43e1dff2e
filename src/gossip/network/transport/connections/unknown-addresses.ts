import { BoundedMap } from '../../../../lib/pure/bounded-map.js'

/** A node without features contacts about 20 unknown addresses when it joins a large cluster. */
export const minBurst = 64
/** How many further unknown addresses a node may contact in each second after a burst. */
export const perSecond = 16

/** An unknown address counts once in this time. */
const allowedForMs = 5000

const maxRemembered = 4096

/**
 * Limits how fast a node contacts addresses at which it has never reached anybody. Peers learn addresses from each other: without a limit,
 * somebody who invents peers could make a whole cluster flood a third host.
 */
export class UnknownAddresses {
  readonly #allowedUntilMs = new BoundedMap<string, number>(maxRemembered)
  readonly #charged = new BoundedMap<string, true>(maxRemembered)
  #tokens = 0
  #refilledMs = -Infinity

  /** @param burst How many it may contact at once. */
  constructor(private readonly burst: number) {}

  tryAcquire(address: string, nowMs: number): boolean {
    if (nowMs < (this.#allowedUntilMs.get(address) ?? -Infinity)) return true
    this.#tokens = Math.min(this.burst, this.#tokens + ((nowMs - this.#refilledMs) / 1000) * perSecond)
    this.#refilledMs = nowMs
    if (this.#tokens < 1) return false
    this.#tokens -= 1
    this.#charged.set(address, true)
    this.#allowedUntilMs.set(address, nowMs + allowedForMs)
    return true
  }

  reached(address: string): void {
    this.#allowedUntilMs.set(address, Infinity)
  }

  /** A member is no third host, so the features of a new node can greet any number of them. */
  refund(address: string): void {
    if (this.#charged.delete(address)) this.#tokens += 1
  }
}
