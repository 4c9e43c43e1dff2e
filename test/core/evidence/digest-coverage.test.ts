import fc from 'fast-check'
import { DigestCoverage } from '../../../src/core/evidence/digest-coverage.js'

describe('digest coverage', () => {
  it('is 1 before the first digest, then that of the last digest', () => {
    const coverage = new DigestCoverage(1000)
    expect(coverage.since(0, 5000)).toBe(1)
    coverage.record(0.25, 1000)
    expect(coverage.since(1000, 9000)).toBe(0.25)
    expect(coverage.since(9000, 9000)).toBe(0.25)
  })

  it('is the time-weighted average over an interval', () => {
    const coverage = new DigestCoverage(0)
    coverage.record(0.1, 10_000)
    coverage.record(0.5, 20_000)
    expect(coverage.since(10_000, 20_000)).toBeCloseTo(0.1)
    expect(coverage.since(0, 20_000)).toBeCloseTo(0.55)
    expect(coverage.since(15_000, 25_000)).toBeCloseTo(0.3)
    expect(coverage.since(22_000, 25_000)).toBeCloseTo(0.5)
    expect(coverage.since(15_000, 15_000)).toBe(0.5)
  })

  it('is complete for an interval only if all its digests were complete', () => {
    const coverage = new DigestCoverage(0)
    expect([coverage.isCompleteSince(0), coverage.isCompleteSince(5000)]).toEqual([true, true])
    coverage.record(0.5, 5000)
    expect(coverage.isCompleteSince(5000)).toBe(false)
    coverage.record(1, 6000)
    expect([5999, 6000].map((ms) => coverage.isCompleteSince(ms))).toEqual([false, true])
  })

  it('has no rounding error for an interval after the last change', () => {
    const time = fc.double({ min: 0, max: 1e7, noNaN: true })
    fc.assert(
      fc.property(time, time, time, (changedMs, afterMs, silentMs) => {
        const coverage = new DigestCoverage(0)
        coverage.record(1 / 3, changedMs / 2)
        coverage.record(1, changedMs)
        expect(coverage.since(changedMs + afterMs, changedMs + afterMs + silentMs)).toBe(1)
      }),
    )
  })

  it('uses the oldest known value for earlier times', () => {
    const coverage = new DigestCoverage(0)
    for (let round = 1; round <= 200; round++) coverage.record(round % 2 === 0 ? 0.2 : 0.4, round * 1000)
    expect(coverage.since(100_000, 200_000)).toBeCloseTo(0.3, 1)
    expect([0.2, 0.4]).toContainEqual(coverage.since(0, 1000))
  })

  it('equals the average of one sample per millisecond', () => {
    const change = fc.record({
      afterMs: fc.integer({ min: 1, max: 5000 }),
      share: fc.double({ min: 0.01, max: 1, noNaN: true }),
    })
    fc.assert(
      fc.property(fc.array(change, { minLength: 1, maxLength: 60 }), fc.nat(100_000), (changes, sinceMs) => {
        const coverage = new DigestCoverage(0)
        const shares: number[] = []
        let held = 1
        for (const { afterMs, share } of changes) {
          shares.push(...new Array<number>(afterMs).fill(held))
          coverage.record(share, shares.length)
          held = share
        }
        const nowMs = shares.length
        const fromMs = sinceMs % nowMs
        const average = coverage.since(fromMs, nowMs)
        expect(average).toBeCloseTo(shares.slice(fromMs).reduce((sum, share) => sum + share, 0) / (nowMs - fromMs), 6)
      }),
    )
  })
})

test('repeated equal coverage does not displace the history', () => {
  const coverage = new DigestCoverage(0)
  coverage.record(0.5, 0)
  for (let ms = 1000; ms <= 1500; ms++) coverage.record(1, ms)
  expect(coverage.since(0, 2000)).toBeCloseTo(0.75)
})
