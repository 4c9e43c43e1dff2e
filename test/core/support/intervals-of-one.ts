import type { IntervalEstimate } from '../../../src/core/evidence/phi.js'
import { HeartbeatIntervals, type AssumedIntervals } from '../../../src/core/state/heartbeat-intervals.js'
import { DigestCoverage } from '../../../src/core/evidence/digest-coverage.js'
import { estimate, PeerRecords } from '../../../src/core/state/peer-records.js'

/** The heartbeat intervals of a single peer, which is met at `nowMs`. */
export class IntervalsOfOne implements IntervalEstimate {
  readonly coverage = new DigestCoverage(0)
  readonly #records = new PeerRecords()
  readonly #intervals: HeartbeatIntervals

  constructor(phiWindow: number, assumedIntervals: AssumedIntervals, nowMs: number, maxIntervalMs = 1e9) {
    this.#records.reserve(1)
    this.#intervals = new HeartbeatIntervals(
      this.#records,
      { phiWindow, assumedIntervals, maxIntervalMs },
      this.coverage,
      0b1000,
    )
    this.#intervals.begin(0, nowMs)
  }

  get weight(): number {
    return this.#records.getEstimate(0, estimate.weight)
  }

  get meanMs(): number {
    return this.#intervals.meanMs(0)
  }

  get deviationMs(): number {
    return this.#intervals.deviationMs(0)
  }

  get lastMs(): number {
    return this.#intervals.lastMs(0)
  }

  arrived(...times: readonly number[]): this {
    for (const time of times) this.#intervals.arrived(0, time)
    return this
  }

  expectedUntil(ms: number): IntervalEstimate {
    return this.#intervals.expectedUntil(0, ms)
  }

  skip(): void {
    this.#intervals.skip(0)
  }

  shift(byMs: number, nowMs: number): void {
    this.#intervals.shift(0, byMs, nowMs)
  }

  skipBacklog(untilMs: number): void {
    this.#intervals.skipBacklog(untilMs)
  }
}
