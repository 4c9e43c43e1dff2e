/** The number of periods to keep. At one digest per round, they cover more than any silence of a live peer. */
const maxRemembered = 64

/** From `fromMs` on, digests covered `share` of the peers. `sumMs` is the integral of the share up to `fromMs`. */
interface Period {
  readonly fromMs: number
  readonly share: number
  readonly sumMs: number
}

/**
 * The share of the peers that this node's digests covered over time. With half the coverage, heartbeats of a peer arrive
 * half as often, so phi must expect longer silences. Digests cover thousands of peers while values change, and
 * `maxDigestPeers` at rest.
 */
export class DigestCoverage {
  readonly #periods: [Period, ...Period[]]
  /** The last period. It is cached because every arriving heartbeat reads it. */
  #newest: Period

  constructor(nowMs: number) {
    this.#newest = { fromMs: nowMs, share: 1, sumMs: 0 }
    this.#periods = [this.#newest]
  }

  /** Records the share of the peers that a digest covered: above 0, and 1 for all peers. */
  record(share: number, nowMs: number): void {
    if (share === this.#newest.share) return
    this.#newest = { fromMs: nowMs, share, sumMs: this.#sumAt(nowMs) }
    this.#periods.push(this.#newest)
    if (this.#periods.length > maxRemembered) this.#periods.shift()
  }

  /** Whether all digests since `fromMs` covered all peers. */
  isCompleteSince(fromMs: number): boolean {
    return this.#newest.share === 1 && fromMs >= this.#newest.fromMs
  }

  /** The average coverage from `fromMs` to `nowMs`. */
  since(fromMs: number, nowMs: number): number {
    // Within one period, return the exact share: rounding must not turn 1 into 0.999.
    if (fromMs >= Math.min(nowMs, this.#newest.fromMs)) return this.#newest.share
    return (this.#sumAt(nowMs) - this.#sumAt(fromMs)) / (nowMs - fromMs)
  }

  /** The integral of the share up to `ms`. The oldest period extends into the past. */
  #sumAt(ms: number): number {
    const { fromMs, share, sumMs } = this.#periods.findLast((period) => period.fromMs <= ms) ?? this.#periods[0]
    return sumMs + share * (ms - fromMs)
  }
}
