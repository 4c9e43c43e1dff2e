export interface IntervalEstimate {
  readonly meanMs: number
  readonly deviationMs: number
}

export interface PhiSettings {
  /**
   * `normal`: intervals scatter around their mean (Hayashibara et al. 2004, section 4; as in Akka).
   * `exponential`: arrivals are a Poisson process (as in Cassandra). Its longer tail makes phi grow more slowly.
   */
  readonly distribution: 'normal' | 'exponential'
  /** The minimum standard deviation, so one late heartbeat from a very regular peer doesn't look suspicious. */
  readonly minDeviationMs: number
}

/**
 * The minimum standard deviation as a fraction of the mean. Gossip delivers heartbeats at random times, so a short run
 * of samples can underestimate the deviation and make an ordinary interval look suspicious. With this floor, phi is
 * accurate up to 5 in simulated clusters with 0 to 25% loss.
 */
const minDeviationShare = 0.75

/** Phi is capped so that dashboards can plot it. */
export const maxPhi = 100

/** Returns -log10 of the probability that a live peer stays silent for `silentMs`. A phi of 1 means a 10% chance. */
export const phi = ({ meanMs, deviationMs }: IntervalEstimate, silentMs: number, settings: PhiSettings): number => {
  const { distribution, minDeviationMs } = settings
  const value =
    distribution === 'normal'
      ? normalPhi(silentMs, meanMs, Math.max(deviationMs, minDeviationMs, minDeviationShare * meanMs))
      : exponentialPhi(silentMs, meanMs)
  return Math.min(maxPhi, value)
}

/**
 * Phi from the logistic approximation of the normal distribution (Bowling et al. 2009). It stays finite far out in the
 * tail, where 1 - CDF rounds to 0, but is only a rough estimate there.
 */
export const normalPhi = (silentMs: number, meanMs: number, deviationMs: number): number => {
  const y = (silentMs - meanMs) / deviationMs
  const z = y * (1.5976 + 0.070566 * y * y)
  // log10(1 + e^z), written so that e^z cannot overflow
  return z > 30 ? z / Math.LN10 : Math.log1p(Math.exp(z)) / Math.LN10
}

/** The tail of the exponential distribution, e^(-t/mean): phi grows in proportion to the silence. */
export const exponentialPhi = (silentMs: number, meanMs: number): number => Math.max(0, silentMs) / (meanMs * Math.LN10)

/** The prior for a new peer's heartbeat intervals. It counts as `weight` samples. */
export type AssumedIntervals = IntervalEstimate & { readonly weight: number }

export interface IntervalSettings {
  /** The effective number of samples, including the prior. */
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
   * Records a new heartbeat. Heartbeats that arrive before `backlogUntilMs` may have been queued while we were paused,
   * so their intervals aren't sampled.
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
