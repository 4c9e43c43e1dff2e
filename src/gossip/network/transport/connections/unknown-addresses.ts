import { BoundedMap } from '../../../../lib/pure/bounded-map.js'

/**
 * The minimum burst size. A node that doesn't use any optional features contacts about 20 unknown addresses when it
 * joins a large cluster.
 */
export const minBurst = 64
/** How many unknown addresses a node may contact per second once the burst is used up. */
export const perSecond = 16

/** Contacting the same unknown address several times within this period only counts once. */
const allowedForMs = 5000

const maxRemembered = 4096

/**
 * Rate-limits connections to addresses we've never reached. Peers learn addresses from each other, so without a limit,
 * an attacker could invent peers and make the whole cluster flood a third party.
 */
export class UnknownAddresses {
  readonly #allowedUntilMs = new BoundedMap<string, number>(maxRemembered)
  readonly #charged = new BoundedMap<string, true>(maxRemembered)
  #tokens = 0
  #refilledMs = -Infinity

  /** @param burst The token bucket's capacity. */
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

  /**
   * Refunds the token for an address that turned out to be a member. To a new node, every address is unknown, so
   * without refunds, a feature that contacts all members of a large cluster would hit the rate limit.
   */
  refund(address: string): void {
    if (this.#charged.delete(address)) this.#tokens += 1
  }
}
