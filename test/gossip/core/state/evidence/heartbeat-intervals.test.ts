import * as fc from 'fast-check'
import {
  type AssumedIntervals,
  HeartbeatIntervals,
  type IntervalSettings,
} from '../../../../../src/gossip/core/state/evidence/phi.js'

const unknown: AssumedIntervals = { meanMs: 0, deviationMs: 0, weight: 0 }

const met = (more: Partial<IntervalSettings> = {}, nowMs = 0): HeartbeatIntervals =>
  new HeartbeatIntervals({ phiWindow: 10, assumedIntervals: unknown, maxIntervalMs: 5000, ...more }, nowMs)

const arrive = (window: HeartbeatIntervals, ...timesMs: readonly number[]): HeartbeatIntervals => {
  for (const nowMs of timesMs) window.arrived(nowMs)
  return window
}

const moments = (values: readonly number[]): { mean: number; deviation: number } => {
  const mean = values.reduce((sum, value) => sum + value, 0) / values.length
  return { mean, deviation: Math.sqrt(values.reduce((sum, value) => sum + (value - mean) ** 2, 0) / values.length) }
}

describe('HeartbeatIntervals', () => {
  it('measures the first interval from when the peer became known', () => {
    const window = arrive(met({}, 100), 1100, 2300)
    expect(window.meanMs).toBe(1100)
    expect(window.deviationMs).toBeCloseTo(100, 9)
    expect(window.lastMs).toBe(2300)
  })

  it('starts from the assumed intervals, counted at their given weight', () => {
    const window = met({ assumedIntervals: { meanMs: 2000, deviationMs: 1000, weight: 4 } })
    expect([window.meanMs, window.deviationMs]).toEqual([2000, 1000])
    window.arrived(1000)
    expect(window.meanMs).toBe(1800)
  })

  it('adapts to a new interval within a few windows', () => {
    const window = met()
    for (let i = 0; i < 200; i++) window.arrived(window.lastMs + 1000)
    expect(window.meanMs).toBeCloseTo(1000, 6)
    for (let i = 0; i < 50; i++) window.arrived(window.lastMs + 3000)
    expect(window.meanMs).toBeCloseTo(3000 - 2000 * 0.9 ** 50, 2)
  })

  it('treats an interval above the maximum as an outage', () => {
    const window = arrive(met(), 1000, 6000, 11_001, 12_001)
    expect(window.lastMs).toBe(12_001)
    expect(window.meanMs).toBeCloseTo(7000 / 3, 2)
  })

  it('does not sample an interval that spans a failure', () => {
    const window = arrive(met(), 1000)
    window.isSkipped = true
    arrive(window, 2500, 5500)
    expect(window.meanMs).toBe(2000)
  })

  it('ignores heartbeats that were queued during a pause', () => {
    const window = arrive(met(), 1000)
    for (const nowMs of [2980, 2990, 2999, 4000]) window.arrived(nowMs, 3000)
    expect([window.meanMs, window.lastMs]).toEqual([1000, 4000])
    window.arrived(7000, 3000)
    expect(window.meanMs).toBe(2000)
  })

  it('resumes sampling after a pause', () => {
    const window = arrive(met(), 1000)
    for (const nowMs of [3000, 5000]) window.arrived(nowMs, 3000)
    expect(window.meanMs).toBe(1500)
  })

  it('matches the exact mean and variance until the window is full', async () => {
    const gap = fc.record({ afterMs: fc.double({ min: 0, max: 3000, noNaN: true }), taint: fc.nat(9) })
    await fc.assert(
      fc.property(fc.array(gap, { maxLength: 60 }), (gaps) => {
        const window = met({ phiWindow: 60, maxIntervalMs: 2000 })
        const model: number[] = []
        let nowMs = 0
        for (const { afterMs, taint } of gaps) {
          const before = nowMs
          nowMs += afterMs
          if (taint === 0) window.isSkipped = true
          window.arrived(nowMs)
          if (taint !== 0 && nowMs - before <= 2000) model.push(nowMs - before)
        }
        if (model.length === 0) return
        expect(window.meanMs).toBeCloseTo(moments(model).mean, 2)
        expect(window.deviationMs).toBeCloseTo(moments(model).deviation, 2)
      }),
    )
  })
})
