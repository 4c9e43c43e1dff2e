import { GapRequests } from '../../../src/core/anti-entropy/receiver.js'

const patienceMs = 250

describe('writes that a lost rumor left missing', () => {
  it('are requested once while a reply is pending', () => {
    const gaps = new GapRequests()
    expect([0, 1, 249].map((nowMs) => gaps.request('a', 1, nowMs, patienceMs))).toEqual([true, false, false])
    expect([250, 251].map((nowMs) => gaps.request('a', 1, nowMs, patienceMs))).toEqual([true, false])
  })

  it('are tracked for each peer', () => {
    const gaps = new GapRequests()
    expect([
      gaps.request('a', 1, 0, patienceMs),
      gaps.request('b', 1, 100, patienceMs),
      gaps.request('a', 1, 260, patienceMs),
      gaps.request('b', 1, 260, patienceMs),
    ]).toEqual([true, true, true, false])
  })

  it('are requested at once if the previous gap was filled', () => {
    const gaps = new GapRequests()
    gaps.request('a', 1, 0, patienceMs)
    gaps.filled('a')
    expect(gaps.request('a', 1, 10, patienceMs)).toBe(true)
  })

  /** The times of the requests, if the gap is seen every millisecond. */
  const asked = (gaps: GapRequests, version: number, fromMs: number, untilMs: number): number[] =>
    Array.from({ length: untilMs - fromMs }, (_, i) => fromMs + i).filter((ms) => gaps.request('a', version, ms, 10))

  it('are requested with exponential backoff while requests have no effect', () => {
    expect(asked(new GapRequests(), 1, 0, 1300)).toEqual([0, 10, 30, 70, 150, 310, 630, 950, 1270])
  })

  it('are requested with the shortest backoff again after progress', () => {
    const gaps = new GapRequests()
    asked(gaps, 1, 0, 151)
    expect(asked(gaps, 2, 310, 360)).toEqual([310, 320, 340])
  })
})
