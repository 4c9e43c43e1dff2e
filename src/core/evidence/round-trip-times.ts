/** Round-trip times that are remembered: those of the last half minute, at one exchange per round. */
const remembered = 24
/** An ack is overdue after twice the longest remembered time. The three longest times are ignored as outliers. */
const [timeoutFactor, outliers] = [2, 3] as const
/** The ack timeout is at most this multiple of `exchangeTimeoutMs`. */
const maxTimeouts = 8

/**
 * The round-trip times of this node's exchanges. They determine the ack timeout and the suspicion timeout.
 *
 * A fixed timeout would be too short on a slow network or for overloaded processes. Each exchange would count as unanswered then, and
 * lead to more probes.
 */
export class RoundTripTimes {
  /** The number and the sum of all measured times, for `Stats`. */
  count = 0
  sumMs = 0
  /** The newest times, in the order in which they were measured. */
  readonly #times: number[] = []
  #timeoutMs: number
  #medianMs = 0

  /** The longest ack timeout. Later acks are not sampled. */
  readonly maxMs: number

  /**
   * @param minMs The shortest timeout, however fast the network is.
   * @param usualMs How long an exchange may take before it is given up.
   */
  constructor(
    private readonly minMs: number,
    usualMs: number,
  ) {
    this.maxMs = Math.max(minMs, maxTimeouts * usualMs)
    this.#timeoutMs = minMs
  }

  /** Records the round-trip time of one exchange. */
  measured(ms: number): void {
    this.count += 1
    this.sumMs += ms
    this.#times.push(ms)
    if (this.#times.length > remembered) this.#times.shift()
    const sorted = [...this.#times].sort((a, b) => a - b)
    this.#medianMs = sorted[Math.floor(sorted.length / 2)] as number
    const longest = sorted[Math.max(0, sorted.length - 1 - outliers)] as number
    this.#timeoutMs = Math.max(this.minMs, Math.min(this.maxMs, timeoutFactor * longest))
  }

  /** An ack that takes longer is overdue. */
  get timeoutMs(): number {
    return this.#timeoutMs
  }

  /** A typical round trip; 0 before the first. */
  get medianMs(): number {
    return this.#medianMs
  }
}
