import * as fc from 'fast-check'
import {
  type AssumedIntervals,
  exponentialPhi,
  HeartbeatIntervals,
  maxPhi,
  normalPhi,
  phi,
  type PhiSettings,
} from '../../../src/gossip/core/state/evidence/phi.js'

const settings: PhiSettings = { distribution: 'normal', minDeviationMs: 100 }
const exponential: PhiSettings = { ...settings, distribution: 'exponential' }
const assumed: AssumedIntervals = { meanMs: 1000, deviationMs: 800, weight: 4 }

const intervalsFrom = (assumedIntervals: AssumedIntervals): HeartbeatIntervals =>
  new HeartbeatIntervals({ phiWindow: 1000, assumedIntervals, maxIntervalMs: Infinity }, 0)

/** Returns the interval history of a peer that sent `count` heartbeats, cycling through the given intervals. */
const beating = (count: number, ...intervals: readonly number[]): HeartbeatIntervals => {
  const window = intervalsFrom({ ...assumed, weight: 1e-9 })
  for (let i = 0; i < count; i++) window.arrived(window.lastMs + intervals[i % intervals.length]!)
  return window
}

describe('normalPhi', () => {
  it.each([
    [500, 0.1],
    [1000, 0.3],
    [1200, 1.6],
    [1400, 4.7],
    [1600, 10.8],
    [1700, 15.3],
  ])('with mean 1000 and deviation 100 maps %i ms of silence to about %f', (silentMs, expected) => {
    expect(Math.abs(normalPhi(silentMs, 1000, 100) - expected)).toBeLessThanOrEqual(0.1)
  })

  it('never decreases as the silence grows, and is never negative or NaN', async () => {
    const ms = fc.double({ min: 0, max: 1e9, noNaN: true })
    await fc.assert(
      fc.property(ms, ms, fc.integer({ min: 1, max: 100_000 }), fc.integer({ min: 1, max: 100_000 }), (...args) => {
        const [a, b, mean, deviation] = args
        const shorter = normalPhi(Math.min(a, b), mean, deviation)
        expect(shorter).toBeGreaterThanOrEqual(0)
        expect(normalPhi(Math.max(a, b), mean, deviation)).toBeGreaterThanOrEqual(shorter)
      }),
    )
  })

  it('is continuous where it switches formulas to avoid overflow', () => {
    const beside = (z: number): number => normalPhi(z, 0, 1)
    for (let y = 5.5; y < 7; y += 0.01) expect(beside(y + 0.01) - beside(y)).toBeLessThan(0.1)
    expect(normalPhi(1e9, 0, 1)).toBeGreaterThan(1000)
  })
})

describe('exponentialPhi', () => {
  it.each([0, 500, 1000, 18_420, 100_000])('is proportional to the length of the silence (%i ms)', (silentMs) => {
    expect(exponentialPhi(silentMs, 1000)).toBeCloseTo(silentMs / (1000 * Math.LN10), 10)
  })

  it('reaches 8 after 18.4 mean intervals', () => {
    expect(exponentialPhi(18_421, 1000)).toBeGreaterThan(8)
    expect(exponentialPhi(18_420, 1000)).toBeLessThan(8)
  })
})

describe("a peer's phi", () => {
  it('is based on the measured intervals after many heartbeats', () => {
    const window = beating(1000, 100, 1900)
    expect(phi(window, 4000, settings)).toBeCloseTo(normalPhi(4000, 1000, 900), 5)
    expect(phi(window, 3000, exponential)).toBeCloseTo(3000 / (1000 * Math.LN10), 5)
  })

  it('is based on the assumed intervals before the first heartbeat', () => {
    const unknown = intervalsFrom(assumed)
    expect(phi(unknown, 3000, settings)).toBeCloseTo(normalPhi(3000, 1000, 800), 10)
    expect(phi(unknown, 3000, exponential)).toBeCloseTo(exponentialPhi(3000, 1000), 10)
  })

  it('is damped by the assumed intervals during the first few heartbeats', () => {
    const calm = intervalsFrom(assumed)
    for (const ms of [10, 20]) calm.arrived(ms)
    expect(phi(calm, 1500, settings)).toBeLessThan(1.5)
    expect(phi(beating(2, 10), 1500, settings)).toBeGreaterThan(10)
  })

  it('respects both the absolute and the relative minimum deviation', () => {
    const regular = beating(1000, 1000)
    const phiAt = (minDeviationMs: number): number => phi(regular, 3000, { ...settings, minDeviationMs })
    expect(phiAt(2000)).toBeCloseTo(normalPhi(3000, 1000, 2000), 5)
    expect(phiAt(1)).toBeCloseTo(normalPhi(3000, 1000, 750), 5)
  })

  it.each([settings, exponential])('stays between 0 and `maxPhi` with the $distribution distribution', (base) => {
    expect(phi(beating(100, 1000), 1e9, base)).toBe(maxPhi)
    expect(phi(beating(100, 1000), 0, base)).toBeGreaterThanOrEqual(0)
  })
})
