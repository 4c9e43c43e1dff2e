import { LossRate, unansweredPhi } from '../../../../../src/gossip/core/state/evidence/probe-loss.js'

/** Returns the estimate after `exchanges` exchanges, of which one in every `missedEach` went unanswered. */
const after = (exchanges: number, missedEach: number): LossRate => {
  const lossRate = new LossRate()
  for (let i = 1; i <= exchanges; i++) lossRate.record(i % missedEach === 0)
  return lossRate
}

describe('the loss rate', () => {
  it('stays between 0.02 and 0.95', () => {
    expect(after(1000, Infinity).rate).toBe(0.02)
    expect(after(1000, 1).rate).toBe(0.95)
  })

  it('converges to the fraction of exchanges that fail', () => {
    const { rate } = after(2000, 4)
    expect(rate).toBeGreaterThan(0.23)
    expect(rate).toBeLessThan(0.27)
  })

  it('starts as a plain mean, in which the prior counts as four samples', () => {
    for (const exchanges of [0, 2, 10, 40]) {
      const { rate, weight } = after(exchanges, 2)
      expect(weight).toBe(4 + exchanges)
      expect(rate).toBeCloseTo((0.1 * 4 + 0.5 * exchanges) / weight, 12)
    }
    expect(after(1000, 2).weight).toBe(64)
  })
})

describe('consecutive failed probes', () => {
  it('count as independent losses when the loss rate is known precisely', () => {
    expect(unansweredPhi(0, { rate: 0.1, weight: 64 })).toBe(0)
    expect(unansweredPhi(1, { rate: 0.1, weight: 64 })).toBeCloseTo(1, 12)
    expect(unansweredPhi(5, { rate: 0.1, weight: 1e9 })).toBeCloseTo(5, 6)
  })

  it('count for less while the loss rate is uncertain', () => {
    const phis = [8, 16, 64].map((weight) => unansweredPhi(5, { rate: 0.1, weight }))
    expect(phis).toEqual([...phis].sort((a, b) => a - b))
    // The posterior predictive probability of five failures in a row, given 0.8 failures in 8 exchanges.
    expect(phis[0]).toBeCloseTo(-Math.log10((0.8 / 8) * (1.8 / 9) * (2.8 / 10) * (3.8 / 11) * (4.8 / 12)), 12)
  })
})
