import { initialWritesPerSecond } from '../../src/core/tuning.js'
import fc from 'fast-check'
import { toWriteRate, balancedLimit, WriteLimit } from '../../src/core/flow-control/write-limit.js'

/** One that partners have brought to so many writes in a thousand seconds. */
const limitOf = (pace: number, least = 0): WriteLimit => {
  const limit = new WriteLimit(least)
  const missing = (): number => pace - Math.round(limit.perSecond * 1000)
  while (missing() !== 0) limit.adjust(missing())
  return limit
}

describe('flow control (Scuttlebutt, section 4): a write limit', () => {
  it('is halved by congestion, once a round, and not below the least', () => {
    const limit = new WriteLimit(100)
    limit.congested()
    limit.congested()
    expect(limit.perSecond).toBe(initialWritesPerSecond / 2)
    for (let i = 0; i < 20; i++) {
      limit.round(0)
      limit.congested()
    }
    expect(limit.perSecond).toBe(100)
  })

  it('grows by a constant each round without congestion while it is used up', () => {
    const limit = new WriteLimit(1)
    limit.congested()
    limit.round(2000)
    expect(limit.perSecond).toBe(500) // that round was congested
    limit.round(2000)
    limit.round(499)
    limit.round(501)
    expect(limit.perSecond).toBe(502)
  })

  it('returns to the initial limit after a long time without congestion', () => {
    const limit = new WriteLimit(1)
    limit.congested()
    for (let round = 0; round <= 64; round++) limit.round(0)
    expect(limit.perSecond).toBe(500)
    limit.round(0)
    expect(limit.perSecond).toBe(501)
    limit.congested()
    for (let round = 0; round <= 64; round++) limit.round(0)
    expect(limit.perSecond).toBe(250.5)
    for (let round = 0; round < 1000; round++) limit.round(0)
    expect(limit.perSecond).toBe(initialWritesPerSecond)
    expect(limit.advertised(0)).toBeUndefined()
  })

  it('does not grow back while partners take much of it: they meet congestion', () => {
    const limit = new WriteLimit(1)
    limit.congested()
    for (let round = 0; round < 200; round++) {
      limit.round(0)
      if (round % 50 === 0) limit.adjust(-toWriteRate(limit.perSecond) / 4)
    }
    const lowered = limit.perSecond
    for (let round = 0; round < 10; round++) limit.round(0)
    expect(lowered).toBeLessThan(200)
    expect(limit.perSecond).toBe(lowered)
    // little by little is levelling, not congestion
    for (let round = 0; round < 10; round++) {
      limit.round(0)
      limit.adjust(-toWriteRate(limit.perSecond) / 10)
    }
    const before = limit.perSecond
    for (let round = 0; round < 10; round++) limit.round(0)
    expect(limit.perSecond).toBe(before + 10)
  })

  it('is not advertised while it has the default', () => {
    const limit = new WriteLimit(1)
    expect(limit.advertised(0)).toBeUndefined()
    expect(limit.advertised(499)).toBeUndefined()
    expect(limit.balance(499)).toBe(0)
    expect(limit.advertised(600.5)).toEqual({ limit: 1_000_000, wanted: 600_500 })
    limit.congested()
    expect(limit.advertised(0)).toEqual({ limit: 500_000, wanted: 0 })
  })

  it('keeps the exact sum when two nodes balance', () => {
    const rate = fc.integer({ min: 1000, max: 500_000_000 })
    fc.assert(
      fc.property(
        rate,
        rate,
        fc.nat(2_000_000_000),
        fc.nat(2_000_000_000),
        (ours, theirs, oursWanted, theirsWanted) => {
          const [a, b] = [limitOf(ours), limitOf(theirs)]
          const before = a.perSecond + b.perSecond
          const pace = b.advertised(theirsWanted / 1000) ?? undefined
          b.adjust(a.balance(oursWanted / 1000, pace))
          expect(a.perSecond + b.perSecond).toBeCloseTo(before, 3)
          expect(Math.min(a.perSecond, b.perSecond)).toBeGreaterThanOrEqual(0)
        },
      ),
    )
  })

  it('keeps its minimum against a greedy peer', () => {
    const limit = limitOf(15_000, 10)
    const gained = limit.balance(0, { limit: 1_000_000, wanted: 1e9 })
    expect([limit.perSecond, gained]).toEqual([10, 5000])
  })

  it.each([
    ['who says that it has nothing and wants everything', { limit: 0, wanted: 1e9 }, 1000],
    ['who has as much and wants everything', { limit: 1_000_000, wanted: 1e9 }, 500],
    ['who has everything and wants nothing', { limit: 1e9, wanted: 0 }, 2000],
  ])('is at most halved or doubled by one partner: %s', (_, pace, expected) => {
    const limit = new WriteLimit(1)
    const before = limit.perSecond
    const given = limit.balance(0, pace)
    expect(limit.perSecond).toBe(expected)
    expect(given + 0).toBe((before - expected) * 1000)
  })

  it.each([
    [1e9, 2000],
    [-1e9, 500],
  ])('is at most halved or doubled by one answer: %i', (shift, expected) => {
    const limit = new WriteLimit(1)
    limit.adjust(shift)
    expect(limit.perSecond).toBe(expected)
  })

  it('moves to the only busy node within a few rounds', () => {
    const limits = Array.from({ length: 100 }, () => limitOf(40_000))
    const wanted = (i: number): number => (i === 0 ? 3500 : 0)
    for (let round = 0; round < 400; round++) {
      for (const [i, limit] of limits.entries()) {
        const j = (i + 1 + ((round * 37) % 99)) % 100
        limit.adjust(limits[j]!.balance(wanted(j), limit.advertised(wanted(i))))
      }
    }
    expect(limits[0]!.perSecond).toBeGreaterThan(3400)
  })
})

describe('flow control (Scuttlebutt, section 4): balancing', () => {
  const pace = (limit: number, wanted: number) => ({ limit, wanted })

  it.each([
    ['both get what they want and half of the rest', pace(100, 20), pace(100, 60), 80],
    ['who wants less than half keeps that, and the other takes the rest', pace(100, 10), pace(100, 500), 10],
    ['the same from the other side', pace(100, 500), pace(100, 10), 190],
    ['half each, when both want more', pace(150, 500), pace(50, 400), 100],
    ['idle partners end with the same', pace(300, 0), pace(100, 0), 200],
  ])('%s', (_, ours, theirs, expected) => {
    expect(balancedLimit(ours, theirs)).toBe(expected)
  })
})
