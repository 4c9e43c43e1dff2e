import { indirectTimeouts } from '../tuning.js'

/** Round-trip times that are remembered: those of the last half minute, at one exchange per round. */
const remembered = 24
/** A time is dropped after this many rounds. Otherwise a node whose last peer crashed on a slow network would stay slow. */
const maxAgeRounds = 30
/**
 * The median follows the times of this many rounds, so it soon shows that a slow network has recovered. With 10 rounds, two nodes on a
 * slow link with heavy loss declare each other failed more often.
 */
const medianRounds = 15
/** An ack is overdue after twice the longest remembered time. */
const timeoutFactor = 2
/** So many of the longest times are ignored. */
const outliers = 3
/** The ack timeout is at most this multiple of `exchangeTimeoutMs`. */
const maxTimeouts = 8
/** Load raises all round trips. Those beyond this multiple of the median have probably waited for the end of a fault. */
const maxMedians = 4

/**
 * The round-trip times of this node's exchanges. They determine the ack timeout and the suspicion timeout.
 *
 * A fixed timeout would be too short on a slow network or for overloaded processes. Each exchange would count as unanswered then, and
 * lead to more probes.
 */
export class RoundTripTimes {
  /** The newest times, in the order in which they were measured. */
  readonly #times: { readonly ms: number; readonly round: number }[] = []
  #round = 0
  /** An ack that takes longer is overdue. */
  timeoutMs: number
  /** A typical round trip of the last rounds; 0 if they had none. */
  medianMs = 0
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
    this.timeoutMs = minMs
  }

  /** How long indirect probes may take. One ack of several helpers is enough, so the longest round trips do not count. */
  get indirectTimeoutMs(): number {
    return indirectTimeouts * this.#timeoutFor(this.medianMs)
  }

  /** A round trip to a busy or distant peer. */
  get longMs(): number {
    return Math.min(this.timeoutMs / timeoutFactor, maxMedians * this.medianMs)
  }

  measured(ms: number): void {
    this.#times.push({ ms, round: this.#round })
    if (this.#times.length > remembered) this.#times.shift()
    this.#update()
  }

  /** Drops old times. Call it with each round, so that a pause of this node ages none of them. */
  round(): void {
    this.#round += 1
    while (this.#round - (this.#times[0]?.round ?? Infinity) > maxAgeRounds) this.#times.shift()
    this.#update()
  }

  #update(): void {
    const sorted = this.#times.toSorted((a, b) => a.ms - b.ms)
    const recent = sorted.filter(({ round }) => this.#round - round <= medianRounds)
    this.medianMs = recent[Math.floor(recent.length / 2)]?.ms ?? 0
    this.timeoutMs = this.#timeoutFor(sorted[Math.max(0, sorted.length - 1 - outliers)]?.ms ?? 0)
  }

  #timeoutFor(roundTripMs: number): number {
    return Math.max(this.minMs, Math.min(this.maxMs, timeoutFactor * roundTripMs))
  }
}
