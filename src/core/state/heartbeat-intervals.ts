import { estimate, field, type PeerRecords } from './peer-records.js'
import type { DigestCoverage } from '../evidence/digest-coverage.js'
import type { IntervalEstimate } from '../evidence/phi.js'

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
 *
 * Samples are scaled to full digest coverage: if digests cover half of the peers, an interval counts as half as long. So
 * the estimate stays valid when the coverage changes.
 */
export class HeartbeatIntervals {
  /** Heartbeats that arrive before this time may have been queued during a pause of this node. */
  #backlogUntilMs = -Infinity

  constructor(
    private readonly records: PeerRecords,
    private readonly settings: IntervalSettings,
    private readonly coverage: DigestCoverage,
    /** Marks a peer whose current interval contains an outage or a pause and must not be sampled. */
    private readonly skipFlag: number,
  ) {}

  /** Starts a new peer with the prior. */
  begin(slot: number, nowMs: number): void {
    const { records, settings } = this
    const { meanMs, deviationMs, weight } = settings.assumedIntervals
    records.set(slot, field.lastArrivalMs, nowMs)
    records.setEstimate(slot, estimate.meanMs, meanMs)
    records.setEstimate(slot, estimate.variance, deviationMs * deviationMs)
    records.setEstimate(slot, estimate.weight, Math.min(settings.phiWindow, weight))
  }

  lastMs(slot: number): number {
    return this.records.get(slot, field.lastArrivalMs)
  }

  meanMs(slot: number): number {
    return this.records.getEstimate(slot, estimate.meanMs)
  }

  deviationMs(slot: number): number {
    return Math.sqrt(this.records.getEstimate(slot, estimate.variance))
  }

  /** A newer heartbeat arrived. */
  arrived(slot: number, nowMs: number): void {
    const { records } = this
    const intervalMs = nowMs - records.get(slot, field.lastArrivalMs)
    const flags = records.flags(slot)
    if (nowMs < this.#backlogUntilMs) this.skip(slot)
    else if ((flags & this.skipFlag) !== 0) records.setFlags(slot, flags & ~this.skipFlag)
    else if (intervalMs <= this.settings.maxIntervalMs) this.#add(slot, this.#withFullDigests(intervalMs, nowMs))
    records.set(slot, field.lastArrivalMs, nowMs)
  }

  /**
   * The expected intervals at the digest coverage since the last heartbeat. With partial coverage, the mean is at least the
   * prior.
   */
  expectedUntil(slot: number, untilMs: number): IntervalEstimate {
    const lastMs = this.lastMs(slot)
    const meanMs = this.meanMs(slot)
    const deviationMs = this.deviationMs(slot)
    if (this.coverage.isCompleteSince(lastMs)) return { meanMs, deviationMs }
    const share = this.coverage.since(lastMs, untilMs)
    return { meanMs: Math.max(meanMs, this.settings.assumedIntervals.meanMs) / share, deviationMs: deviationMs / share }
  }

  /** An ack restarts the peer's silence. The estimate therefore adapts gradually to a peer with slow heartbeats. */
  acknowledged(slot: number, nowMs: number): void {
    this.records.set(slot, field.lastArrivalMs, nowMs)
  }

  /** Excludes the current interval from the samples, because the peer had failed or this node was paused. */
  skip(slot: number): void {
    this.records.setFlags(slot, this.records.flags(slot) | this.skipFlag)
  }

  /**
   * Takes no samples before `untilMs`. After a pause, queued heartbeats arrive in a burst. The long interval before the
   * burst is skipped, so sampling the short ones would lower the mean.
   */
  skipBacklog(untilMs: number): void {
    this.#backlogUntilMs = untilMs
  }

  /** Moves the last arrival forward by the time for which this node was paused or overloaded, at most to now. */
  shift(slot: number, byMs: number, nowMs: number): void {
    this.records.set(slot, field.lastArrivalMs, Math.min(nowMs, this.lastMs(slot) + byMs))
    this.skip(slot)
  }

  /** Scales an interval to full digest coverage. Scaling never takes it below the prior mean. */
  #withFullDigests(intervalMs: number, nowMs: number): number {
    const share = this.coverage.since(nowMs - intervalMs, nowMs)
    return Math.max(intervalMs * share, Math.min(intervalMs, this.settings.assumedIntervals.meanMs))
  }

  #add(slot: number, intervalMs: number): void {
    const { records } = this
    const weight = Math.min(this.settings.phiWindow, records.getEstimate(slot, estimate.weight) + 1)
    const share = 1 / weight
    const difference = intervalMs - records.getEstimate(slot, estimate.meanMs)
    records.setEstimate(slot, estimate.weight, weight)
    records.setEstimate(slot, estimate.meanMs, records.getEstimate(slot, estimate.meanMs) + share * difference)
    const variance = records.getEstimate(slot, estimate.variance)
    records.setEstimate(slot, estimate.variance, (1 - share) * (variance + share * difference * difference))
  }
}
