import type { WriteRate } from '../protocol/message.js'
import {
  congestionEchoShare,
  growthPerRound,
  idleShare,
  initialWritesPerSecond,
  maxBalanceFactor,
  maxWritesPerSecond,
  recoveryRounds,
} from '../tuning.js'

/** On the wire, rates are whole numbers of writes in this many seconds. */
const writeRateSeconds = 1000

/**
 * How many writes a second this node may publish: the flow control of Scuttlebutt (van Renesse et al. 2008, section 4).
 *
 * - Multiplicative decrease: if recent writes did not fit into a message, the limit is halved, at most once a round.
 * - Additive increase: after a round without congestion the limit grows, if the application needs more.
 * - Balance: the two nodes of an exchange divide the sum of their limits.
 */
export class WriteLimit {
  #perSecond = initialWritesPerSecond
  /** Whether there was congestion in this round. */
  #isCongested = false
  #roundsWithoutCongestion = 0

  constructor(private readonly minPerSecond: number) {}

  get perSecond(): number {
    return this.#perSecond
  }

  /** Lowers the limit, because recent writes did not fit into a message. */
  congested(): void {
    if (!this.#isCongested) this.#set(this.#perSecond / 2)
    this.#isCongested = true
  }

  /** A round is over. `wantedPerSecond`: how much the application wrote. */
  round(wantedPerSecond: number): void {
    this.#roundsWithoutCongestion = this.#isCongested ? 0 : this.#roundsWithoutCongestion + 1
    const grown = this.#perSecond + growthPerRound
    if (!this.#isCongested && wantedPerSecond >= this.#perSecond) this.#set(grown)
    else if (this.#roundsWithoutCongestion > recoveryRounds && this.#perSecond < initialWritesPerSecond) {
      this.#set(Math.min(initialWritesPerSecond, grown))
    }
    this.#isCongested = false
  }

  /** The rates that a digest carries; `undefined` while the node has the initial limit and hardly uses it. */
  advertised(wantedPerSecond: number): WriteRate | undefined {
    return this.#isIdle(wantedPerSecond)
      ? undefined
      : { limit: toWriteRate(this.#perSecond), wanted: toWriteRate(wantedPerSecond) }
  }

  /** Balances the limit with another node's. Returns the change of the other limit; the sum of both stays the same. */
  balance(wantedPerSecond: number, partner?: WriteRate): number {
    if (partner === undefined && this.#isIdle(wantedPerSecond)) return 0
    const ours = { limit: toWriteRate(this.#perSecond), wanted: toWriteRate(wantedPerSecond) }
    const theirs = partner ?? idleRate
    const fair = Math.max(toWriteRate(this.minPerSecond), balancedLimit(ours, theirs)) - ours.limit
    const gained = Math.max(-maxTransfer(ours, theirs), Math.min(fair, maxTransfer(theirs, ours)))
    this.adjust(gained)
    return -gained
  }

  /** Changes the limit by a number of writes in 1,000 seconds. */
  adjust(change: number): void {
    if (change < -congestionEchoShare * toWriteRate(this.#perSecond)) this.#roundsWithoutCongestion = 0
    const adjusted = this.#perSecond + change / writeRateSeconds
    const [min, max] = [this.#perSecond / maxBalanceFactor, this.#perSecond * maxBalanceFactor]
    this.#set(Math.max(min, Math.min(adjusted, max)))
  }

  /** Whether there is nothing to balance: the usual state, which costs no byte in a digest. */
  #isIdle(wantedPerSecond: number): boolean {
    return this.#perSecond === initialWritesPerSecond && wantedPerSecond < idleShare * initialWritesPerSecond
  }

  #set(perSecond: number): void {
    this.#perSecond = Math.min(maxWritesPerSecond, Math.max(this.minPerSecond, perSecond))
  }
}

/** Converts writes per second to the unit of the wire. */
export const toWriteRate = (perSecond: number): number =>
  Math.round(Math.min(maxWritesPerSecond, perSecond) * writeRateSeconds)

/** The assumed rates of a node that advertises none. */
const idleRate: WriteRate = { limit: toWriteRate(initialWritesPerSecond), wanted: 0 }

/** How much of its limit one node may pass to another in one exchange. */
const maxTransfer = (from: WriteRate, to: WriteRate): number =>
  Math.min(Math.floor(from.limit - from.limit / maxBalanceFactor), to.limit * (maxBalanceFactor - 1))

/**
 * The first node's limit after two nodes balanced theirs.
 *
 * If the sum is enough for both, each gets what it wants and half of the rest. If not, the division is max-min fair: a node that
 * wants less than half gets what it wants, and the other gets the remainder. The paper gives half to each, which would leave one
 * busy node among idle ones with as little as they have.
 */
export const balancedLimit = (ours: WriteRate, theirs: WriteRate): number => {
  const sum = ours.limit + theirs.limit
  const spare = sum - ours.wanted - theirs.wanted
  if (spare >= 0) return Math.round(ours.wanted + spare / 2)
  if (2 * ours.wanted < sum) return ours.wanted
  if (2 * theirs.wanted < sum) return sum - theirs.wanted
  return Math.round(sum / 2)
}
