import type { PeerName } from '../messages/message.js'

/** After this many exchanges, older samples start to decay exponentially. */
const memory = 64
/** The initial loss rate estimate, and how many exchanges it counts as. */
const priorRate = 0.1
const priorWeight = 4
/** The estimate is clamped to this range. */
const minRate = 0.02
const maxRate = 0.95

/**
 * Estimates the fraction of exchanges with live peers that fail. The higher it is, the less an unanswered probe counts,
 * so the failure detector adapts to packet loss automatically.
 *
 * It starts as a plain mean, to recognize a bad network within a few exchanges, then becomes an exponential moving
 * average.
 */
export class LossRate {
  /** How many exchanges the estimate is based on. */
  weight: number = priorWeight
  #mean: number = priorRate

  get rate(): number {
    return Math.min(maxRate, Math.max(minRate, this.#mean))
  }

  record(isLost: boolean): void {
    this.weight = Math.min(memory, this.weight + 1)
    this.#mean += (Number(isLost) - this.#mean) / this.weight
  }
}

/**
 * Returns -log10 of the probability that a live peer misses `count` probes in a row.
 *
 * With a known loss rate, this would be `count * -log10(rate)`. But the rate is an estimate, and each miss suggests it
 * was too low, so the next miss counts for less (Pólya's urn).
 */
export const unansweredPhi = (count: number, { rate, weight }: Pick<LossRate, 'rate' | 'weight'>): number => {
  let phi = 0
  for (let i = 0; i < count; i++) phi -= Math.log10((rate * weight + i) / (weight + i))
  return phi
}

/** Tracks how many of our probes a peer has failed since its last ack or fresh heartbeat. */
export class FailedProbes {
  /** Probes that weren't acked in time. */
  unanswered = 0
  /** Probes whose connection was refused or timed out. */
  unreachable = 0
  /** When a connection attempt last failed, in awake time. */
  #unreachableMs = -Infinity
  /** Set once we've asked other nodes to probe the peer. */
  areHelpersAsked = false
  /** Nodes whose digests report the peer as failed. */
  readonly reportedFailedBy = new Set<PeerName>()

  /**
   * @param staleHeartbeat Heartbeats up to this one don't prove the peer is alive, because they may have been
   * circulating since before the first failed probe.
   */
  constructor(readonly staleHeartbeat: number) {}

  /**
   * Records a failed probe and returns whether it's new evidence. A failed dial only counts once, even if several
   * exchanges were waiting on it.
   */
  probeFailed(result: 'unanswered' | 'unreachable', nowMs: number): boolean {
    if (result === 'unreachable' && this.#unreachableMs === nowMs) return false
    if (result === 'unreachable') this.#unreachableMs = nowMs
    this[result] += 1
    return true
  }
}
