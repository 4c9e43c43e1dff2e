import { initialWritesPerSecond } from '../../src/core/tuning.js'
import fc from 'fast-check'
import { toWriteRate, balancedLimit, WriteLimit } from '../../src/core/flow-control/write-limit.js'

/** A write limit that was adjusted to `pace` writes per 1,000 seconds. */
const limitOf = (pace: number, least = 0): WriteLimit => {
  const limit = new WriteLimit(least)
  const missing = (): number => pace - Math.round(limit.perSecond * 1000)
  while (missing() !== 0) limit.adjust(missing())
  return limit
}

describe('flow control (Scuttlebutt, section 4): a write limit', () => {
  it('is halved by congestion at most once per round, down to its minimum', () => {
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

  it('does not recover while congested peers take large shares of it', () => {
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
    // small transfers are ordinary balancing, and do not signal congestion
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
    ['with a limit of 0 and a huge demand', { limit: 0, wanted: 1e9 }, 1000],
    ['with an equal limit and a huge demand', { limit: 1_000_000, wanted: 1e9 }, 500],
    ['with a huge limit and no demand', { limit: 1e9, wanted: 0 }, 2000],
  ])('is at most halved or doubled by a peer %s', (_, pace, expected) => {
    const limit = new WriteLimit(1)
    const before = limit.perSecond
    const given = limit.balance(0, pace)
    expect(limit.perSecond).toBe(expected)
    expect(given + 0).toBe((before - expected) * 1000)
  })

  it.each([
    [1e9, 2000],
    [-1e9, 500],
  ])('is at most halved or doubled by a reply that changes it by %i', (shift, expected) => {
    const limit = new WriteLimit(1)
    limit.adjust(shift)
    expect(limit.perSecond).toBe(expected)
  })

  it('moves to the only busy node of 100 within 400 rounds', () => {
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
    ['gives each node its demand and half of the surplus', pace(100, 20), pace(100, 60), 80],
    ['gives a node its demand if that is less than half', pace(100, 10), pace(100, 500), 10],
    ['gives a busy node all that the other node does not need', pace(100, 500), pace(100, 10), 190],
    ['gives each node half if both want more', pace(150, 500), pace(50, 400), 100],
    ['gives two idle nodes equal limits', pace(300, 0), pace(100, 0), 200],
  ])('%s', (_, ours, theirs, expected) => {
    expect(balancedLimit(ours, theirs)).toBe(expected)
  })
})
