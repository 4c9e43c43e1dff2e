import fc from 'fast-check'
import type { AssumedIntervals } from '../../../src/core/state/heartbeat-intervals.js'
import { IntervalsOfOne } from '../support/intervals-of-one.js'

const unknown: AssumedIntervals = { meanMs: 0, deviationMs: 0, weight: 0 }

const met = (phiWindow = 10, nowMs = 0): IntervalsOfOne => new IntervalsOfOne(phiWindow, unknown, nowMs, 5000)

const moments = (values: readonly number[]): { mean: number; deviation: number } => {
  const mean = values.reduce((sum, value) => sum + value, 0) / values.length
  return { mean, deviation: Math.sqrt(values.reduce((sum, value) => sum + (value - mean) ** 2, 0) / values.length) }
}

describe('the estimate of heartbeat intervals', () => {
  it('measures from the moment the peer became known', () => {
    const window = met(10, 100).arrived(1100, 2300)
    expect([window.weight, window.meanMs]).toEqual([2, 1100])
    expect(window.deviationMs).toBeCloseTo(100, 9)
    expect(window.lastMs).toBe(2300)
  })

  it('starts with the assumed intervals and their weight', () => {
    const window = new IntervalsOfOne(100, { meanMs: 2000, deviationMs: 1000, weight: 4 }, 0)
    expect([window.weight, window.meanMs, window.deviationMs]).toEqual([4, 2000, 1000])
    window.arrived(1000)
    expect([window.weight, window.meanMs]).toEqual([5, 1800])
  })

  it('adapts to a new interval within a few windows', () => {
    const window = met()
    for (let i = 0; i < 200; i++) window.arrived(window.lastMs + 1000)
    expect(window.meanMs).toBeCloseTo(1000, 6)
    for (let i = 0; i < 50; i++) window.arrived(window.lastMs + 3000)
    expect(window.weight).toBe(10)
    expect(window.meanMs).toBeCloseTo(3000 - 2000 * 0.9 ** 50, 2)
  })

  it('treats an interval above the maximum as an outage', () => {
    const window = met().arrived(1000, 6000, 11_001, 12_001)
    expect([window.weight, window.lastMs]).toEqual([3, 12_001])
    expect(window.meanMs).toBeCloseTo(7000 / 3, 2)
  })

  it('does not sample an interval that spans a failure', () => {
    const window = met().arrived(1000)
    window.skip()
    window.arrived(2500, 3500)
    expect([window.weight, window.meanMs]).toEqual([2, 1000])
  })

  it('moves the last arrival by a local pause, and does not sample that interval', () => {
    const window = met().arrived(1000)
    window.shift(3000, 4200)
    expect(window.lastMs).toBe(4000)
    window.arrived(4500, 5500)
    expect([window.weight, window.meanMs]).toEqual([2, 1000])
  })

  it('ignores heartbeats that waited during a pause', () => {
    const window = met().arrived(1000)
    window.skipBacklog(3000)
    window.arrived(2980, 2990, 2999, 4000)
    expect([window.weight, window.meanMs, window.lastMs]).toEqual([1, 1000, 4000])
    window.arrived(5000)
    expect(window.weight).toBe(2)
  })

  it('resumes sampling after the pause', () => {
    const window = met().arrived(1000)
    window.skipBacklog(3000)
    window.arrived(3000)
    expect([window.weight, window.meanMs]).toEqual([2, 1500])
  })

  it('never shifts an arrival into the future', () => {
    const window = met().arrived(1000)
    window.shift(3000, 2500)
    expect(window.lastMs).toBe(2500)
  })

  it('matches the exact mean and variance until the window is full', () => {
    const gap = fc.record({ afterMs: fc.double({ min: 0, max: 3000, noNaN: true }), taint: fc.nat(9) })
    fc.assert(
      fc.property(fc.array(gap, { maxLength: 60 }), (gaps) => {
        const window = new IntervalsOfOne(60, unknown, 0, 2000)
        const model: number[] = []
        let nowMs = 0
        for (const { afterMs, taint } of gaps) {
          const before = nowMs
          nowMs += afterMs
          if (taint === 0) window.skip()
          window.arrived(nowMs)
          if (taint !== 0 && nowMs - before <= 2000) model.push(nowMs - before)
        }
        expect(window.weight).toBe(model.length)
        if (model.length === 0) return
        expect(window.meanMs).toBeCloseTo(moments(model).mean, 2)
        expect(window.deviationMs).toBeCloseTo(moments(model).deviation, 2)
      }),
    )
  })
})

describe('with partial digest coverage', () => {
  const assumed: AssumedIntervals = { meanMs: 2000, deviationMs: 1000, weight: 0 }
  const metAmongMany = (share: number, fromMs = 0): IntervalsOfOne => {
    const window = new IntervalsOfOne(10, assumed, 0)
    window.coverage.record(share, fromMs)
    return window
  }

  it('an interval is weighted by the coverage', () => {
    expect(metAmongMany(0.5).arrived(8000).meanMs).toBe(4000)
    expect(metAmongMany(0.5, 4000).arrived(6000).meanMs).toBe(5000)
  })

  it('the estimate falls below the assumed interval only with evidence', () => {
    expect(metAmongMany(0.1).arrived(8000).meanMs).toBe(2000)
    expect(metAmongMany(0.1).arrived(1500).meanMs).toBe(1500)
    expect(metAmongMany(1).arrived(1500).meanMs).toBe(1500)
  })

  it('the expected interval grows as the coverage falls', () => {
    const window = new IntervalsOfOne(10, assumed, 0).arrived(3000, 7000)
    expect(window.expectedUntil(9000)).toEqual({ meanMs: 3500, deviationMs: 500 })
    window.coverage.record(0.25, 7000)
    expect(window.expectedUntil(9000)).toEqual({ meanMs: 14_000, deviationMs: 2000 })
    window.coverage.record(1, 9000)
    expect(window.expectedUntil(11_000)).toEqual({ meanMs: 3500 / 0.625, deviationMs: 500 / 0.625 })
    window.arrived(11_000)
    expect(window.expectedUntil(12_000).meanMs).toBe(window.meanMs)
  })

  it('the expected interval is at least the prior', () => {
    const window = new IntervalsOfOne(10, assumed, 0).arrived(1000, 2000)
    expect(window.expectedUntil(3000).meanMs).toBe(1000)
    window.coverage.record(0.5, 2000)
    expect(window.expectedUntil(3000).meanMs).toBe(4000)
  })
})
