import { WriteRates } from '../../../src/core/flow-control/write-rates.js'
import { initialWritesPerSecond } from '../../../src/core/tuning.js'

describe('the wanted write rate', () => {
  it('reaches 0 although the average never does', () => {
    const pacing = new WriteRates(1, 1000, 0)
    pacing.countWrite(0)
    const wanted = Array.from({ length: 60 }, (_, seconds) => pacing.wantedPerSecond(1000 * seconds))
    const written = wanted.filter((perSecond) => perSecond > 0)
    expect(wanted).toEqual([...written, ...wanted.slice(written.length).fill(0)])
    expect(written).toHaveLength(20) // the average falls to about a third every three seconds
    expect(Math.min(...written)).toBeGreaterThanOrEqual(0.0005)
  })

  it('is 0 exactly when it is advertised as 0', () => {
    const pacing = new WriteRates(0.01, 1000, 0)
    pacing.congested() // a node with the initial limit advertises no rates
    pacing.countWrite(0)
    for (let nowMs = 0; nowMs < 60_000; nowMs += 100) {
      expect(pacing.advertised(nowMs)?.wanted === 0).toBe(pacing.wantedPerSecond(nowMs) === 0)
    }
    expect(pacing.limitPerSecond).toBe(initialWritesPerSecond / 2)
  })
})

test('a reply adjusts the write limit', () => {
  const pacing = new WriteRates(1, 1000, 0)
  pacing.adjust(-200_000) // writes per 1,000 seconds
  expect(pacing.limitPerSecond).toBe(initialWritesPerSecond - 200)
})
