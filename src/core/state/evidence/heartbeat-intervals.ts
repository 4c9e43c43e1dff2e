import type { IntervalEstimate } from './phi.js'

/** The prior for the intervals of a new peer. */
export interface AssumedIntervals extends IntervalEstimate {
  /** How many measured intervals the assumption counts as. */
  readonly weight: number
}

/** How intervals are averaged. */
export interface IntervalSettings {
  /** How many intervals count, the assumption included. */
  readonly phiWindow: number
  readonly assumedIntervals: AssumedIntervals
  /** A longer interval counts as an outage and is not sampled. */
  readonly maxIntervalMs: number
}

/**
 * The mean and variance of each peer's heartbeat intervals, from which phi is computed.
 *
 * Running moments (Welford 1962) replace the sampling window of the phi accrual paper, so a peer needs only a few dozen
 * bytes. After `phiWindow` intervals, old samples fade out exponentially (West 1979).
 */
export class HeartbeatIntervals implements IntervalEstimate {
  meanMs: number
  #variance: number
  #weight: number
  /** Whether the current interval contains an outage and must not be sampled. */
  isSkipped = false

  constructor(
    private readonly settings: IntervalSettings,
    /** When the last sign of life arrived, in awake time. */
    public lastMs: number,
  ) {
    const { meanMs, deviationMs, weight } = settings.assumedIntervals
    this.meanMs = meanMs
    this.#variance = deviationMs * deviationMs
    this.#weight = Math.min(settings.phiWindow, weight)
  }

  get deviationMs(): number {
    return Math.sqrt(this.#variance)
  }

  /**
   * A newer heartbeat arrived. Heartbeats up to `backlogUntilMs` may have been queued during a pause of this node, so the intervals
   * around them say nothing about the peer.
   */
  arrived(nowMs: number, backlogUntilMs = -Infinity): void {
    const intervalMs = nowMs - this.lastMs
    const isSample = !this.isSkipped && this.lastMs >= backlogUntilMs && intervalMs <= this.settings.maxIntervalMs
    if (isSample) this.#add(intervalMs)
    this.isSkipped = false
    this.lastMs = nowMs
  }

  #add(intervalMs: number): void {
    this.#weight = Math.min(this.settings.phiWindow, this.#weight + 1)
    const share = 1 / this.#weight
    const difference = intervalMs - this.meanMs
    this.meanMs += share * difference
    this.#variance = (1 - share) * (this.#variance + share * difference * difference)
  }
}
