import * as fc from 'fast-check'
import { pickOne, pickSome, randomBelow } from '../../../src/lib/pure/random.js'
import { seededRandom } from '../../../src/lib/random.js'

describe('randomBelow', () => {
  it('returns every integer from 0 up to but excluding the bound, and nothing else', () => {
    const random = seededRandom(1)
    const seen = new Set(Array.from({ length: 1000 }, () => randomBelow(random, 5)))
    expect([...seen].sort((a, b) => a - b)).toEqual([0, 1, 2, 3, 4])
    expect(randomBelow(() => 1 - Number.EPSILON, 5)).toBe(4)
  })
})

describe('pickOne', () => {
  it('returns an item, or undefined for an empty list', () => {
    expect(pickOne<string>(() => 0, [])).toBeUndefined()
    expect(pickOne(() => 0.99, ['a', 'b'])).toBe('b')
  })
})

describe('pickSome', () => {
  it('returns up to `count` distinct items, and does not change its input', async () => {
    await fc.assert(
      fc.property(
        fc.uniqueArray(fc.nat(), { maxLength: 20 }),
        fc.integer({ min: -1, max: 25 }),
        fc.nat(),
        (...args) => {
          const [items, count, seed] = args
          const source = [...items]
          const picked = pickSome(seededRandom(seed), items, count)
          expect(picked).toHaveLength(Math.max(0, Math.min(count, items.length)))
          expect(new Set(picked).size).toBe(picked.length)
          expect(items).toEqual(expect.arrayContaining(picked))
          expect(items).toEqual(source)
        },
      ),
    )
  })

  it('picks every subset with equal probability', () => {
    const random = seededRandom(7)
    const counts = new Map<string, number>()
    for (let i = 0; i < 12_000; i++) {
      const pair = pickSome(random, ['a', 'b', 'c', 'd'], 2).sort().join('')
      counts.set(pair, (counts.get(pair) ?? 0) + 1)
    }
    expect(counts.size).toBe(6)
    for (const count of counts.values()) expect(Math.abs(count - 2000)).toBeLessThan(200)
  })
})

describe('seededRandom', () => {
  it('returns the same sequence for the same seed', () => {
    const one = seededRandom(5)
    const other = seededRandom(5)
    for (let i = 0; i < 100; i++) expect(one()).toBe(other())
  })

  it('is uniformly distributed', () => {
    const random = seededRandom(3)
    const below = Array.from({ length: 20_000 }, () => random()).filter((drawn) => drawn < 0.3)
    expect(Math.abs(below.length / 20_000 - 0.3)).toBeLessThan(0.02)
  })

  it('returns evenly distributed first values for consecutive seeds', () => {
    const firsts = Array.from({ length: 1000 }, (_, seed) => seededRandom(seed)())
    const mean = firsts.reduce((sum, first) => sum + first, 0) / firsts.length
    expect(new Set(firsts.map((first) => Math.floor(first * 1024))).size).toBeGreaterThan(500)
    expect(mean).toBeCloseTo(0.5, 1)
  })
})
