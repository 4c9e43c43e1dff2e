import { estimate, field, type PeerRecords } from './peer-records.js'
import type { DigestCoverage } from '../evidence/digest-coverage.js'

/** The intervals between the arrivals of a peer's heartbeats. */
export interface IntervalEstimate {
  readonly meanMs: number
  readonly deviationMs: number
}

/** What is assumed of the intervals of a new peer. */
export interface AssumedIntervals extends IntervalEstimate {
  /** How many measured intervals the assumption counts as. */
  readonly weight: number
}

/** How intervals are averaged. */
export interface IntervalSettings {
  /** How many intervals count, the assumption included. */
  readonly phiWindow: number
  readonly assumedIntervals: AssumedIntervals
  /** A longer interval is an outage and no sample. */
  readonly maxIntervalMs: number
}

/**
 * Mean and variance of the intervals between the heartbeats of each peer, by slot: what phi is computed from.
 *
 * They are kept as running moments (Welford 1962). Once `phiWindow` intervals count, the oldest fade out exponentially (West 1979). The
 * phi accrual paper keeps a window of intervals instead: the estimate is as good, and a peer takes a few dozen bytes.
 *
 * They are kept as they would be if digests contained all peers. Where digests contain half of them, an interval counts half, and so does
 * a silence. So an estimate stays useful when digests change.
 */
export class HeartbeatIntervals {
  /** A heartbeat that arrives until then may have waited. */
  #backlogUntilMs = -Infinity

  constructor(
    private readonly records: PeerRecords,
    private readonly settings: IntervalSettings,
    private readonly coverage: DigestCoverage,
    /** The flag of a peer whose current interval contains an outage or a pause, and is no sample. */
    private readonly skipFlag: number,
  ) {}

  /** A new peer: its intervals are assumed. */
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
   * The intervals to expect since the last heartbeat, given what digests contained meanwhile. Where that was a part of the peers, they are
   * at least as long as assumed at first.
   */
  expectedUntil(slot: number, untilMs: number): IntervalEstimate {
    const lastMs = this.lastMs(slot)
    const meanMs = this.meanMs(slot)
    const deviationMs = this.deviationMs(slot)
    if (this.coverage.isCompleteSince(lastMs)) return { meanMs, deviationMs }
    const share = this.coverage.since(lastMs, untilMs)
    return { meanMs: Math.max(meanMs, this.settings.assumedIntervals.meanMs) / share, deviationMs: deviationMs / share }
  }

  /** The peer answered a probe. Its silence starts again, so slower heartbeats than expected are learnt bit by bit. */
  acknowledged(slot: number, nowMs: number): void {
    this.records.set(slot, field.lastArrivalMs, nowMs)
  }

  /** The time between the last heartbeat and the next is no sample: the peer had failed, or this node was paused. */
  skip(slot: number): void {
    this.records.setFlags(slot, this.records.flags(slot) | this.skipFlag)
  }

  /**
   * Heartbeats that arrive until then may have waited for this node, all of them together. The long interval before them is no sample, so
   * the short ones must not be either.
   */
  skipBacklog(untilMs: number): void {
    this.#backlogUntilMs = untilMs
  }

  /** Moves the last arrival by time in which this node was paused, late or cut off; not beyond now. */
  shift(slot: number, byMs: number, nowMs: number): void {
    this.records.set(slot, field.lastArrivalMs, Math.min(nowMs, this.lastMs(slot) + byMs))
    this.skip(slot)
  }

  /** The interval as it would be if digests had contained all peers: not below the assumed mean, unless it was shorter as measured. */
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
