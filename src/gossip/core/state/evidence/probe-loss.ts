import type { PeerName } from '../messages/message.js'

/** Once this many exchanges are counted, the oldest fade out exponentially. */
const memory = 64
/** The rate that is assumed at first, and how many exchanges this counts as. */
const priorRate = 0.1
const priorWeight = 4
/** The estimate is clamped to this range. */
const minRate = 0.02
const maxRate = 0.95

/**
 * Estimates the share of exchanges with live peers that fail. The higher it is, the less an unanswered probe counts. So the
 * failure detector needs no option for loss.
 *
 * It starts as a plain mean, which recognises a bad network after a few exchanges, and continues as an exponential moving
 * average.
 */
export class LossRate {
  /** How many exchanges the estimate rests on. */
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
 * -log10 of the probability that a live peer leaves so many probes in a row unanswered.
 *
 * The rate is an estimate. Each unanswered probe also suggests that it was too low, so the next one counts less (Pólya's urn). With a
 * known rate the result would be `count` times -log10 of it.
 */
export const unansweredPhi = (count: number, { rate, weight }: Pick<LossRate, 'rate' | 'weight'>): number => {
  let phi = 0
  for (let i = 0; i < count; i++) phi -= Math.log10((rate * weight + i) / (weight + i))
  return phi
}

/** This node's failed probes of one peer since the peer's last ack or fresh heartbeat. */
export class FailedProbes {
  /** Probes without an ack in time. */
  unanswered = 0
  /** Probes whose connection was refused or timed out. */
  unreachable = 0
  /** When the last of those failed, in awake time. */
  #unreachableMs = -Infinity
  /** Set once other nodes were asked to probe the peer. */
  areHelpersAsked = false
  /** Nodes that say in their digests that the peer has failed. */
  readonly reportedFailedBy = new Set<PeerName>()

  /**
   * @param staleHeartbeat Heartbeats up to this one may be older than the first failed probe: other nodes still pass them on, and they
   * do not prove that the peer is alive.
   */
  constructor(readonly staleHeartbeat: number) {}

  /** Returns whether the failure is new evidence. One failed attempt to connect ends all exchanges that wait for it, and counts once. */
  probeFailed(result: 'unanswered' | 'unreachable', nowMs: number): boolean {
    if (result === 'unreachable' && this.#unreachableMs === nowMs) return false
    if (result === 'unreachable') this.#unreachableMs = nowMs
    this[result] += 1
    return true
  }
}
