/** Changes that are remembered: at one digest per round, longer than any silence of a live peer. */
const maxRemembered = 64

/** From `fromMs` on digests contained that share of the peers. `sumMs`: the shares of the time before, added up. */
interface Period {
  readonly fromMs: number
  readonly share: number
  readonly sumMs: number
}

/**
 * What share of the peers this node's digests contained over time. A peer is heard of that much less often, so its silence is judged by
 * the digests that were sent while it lasted. The share changes: digests contain thousands of peers while maps change, and
 * `maxDigestPeers` at rest.
 */
export class DigestCoverage {
  readonly #periods: [Period, ...Period[]]
  /** The last of them, which is read at each heartbeat that arrives. */
  #newest: Period

  constructor(nowMs: number) {
    this.#newest = { fromMs: nowMs, share: 1, sumMs: 0 }
    this.#periods = [this.#newest]
  }

  /** A digest contained that share of the peers: above 0, and 1 when it was complete. */
  record(share: number, nowMs: number): void {
    if (share === this.#newest.share) return
    this.#newest = { fromMs: nowMs, share, sumMs: this.#sumAt(nowMs) }
    this.#periods.push(this.#newest)
    if (this.#periods.length > maxRemembered) this.#periods.shift()
  }

  /** Whether digests were complete since then. */
  isCompleteSince(fromMs: number): boolean {
    return this.#newest.share === 1 && fromMs >= this.#newest.fromMs
  }

  /** The average share since then. */
  since(fromMs: number, nowMs: number): number {
    // exactly, however the sums are rounded: complete is more than nearly complete
    if (fromMs >= Math.min(nowMs, this.#newest.fromMs)) return this.#newest.share
    return (this.#sumAt(nowMs) - this.#sumAt(fromMs)) / (nowMs - fromMs)
  }

  /** The share summed over time until then. Before the oldest period it is taken to have been the same. */
  #sumAt(ms: number): number {
    const { fromMs, share, sumMs } = this.#periods.findLast((period) => period.fromMs <= ms) ?? this.#periods[0]
    return sumMs + share * (ms - fromMs)
  }
}
