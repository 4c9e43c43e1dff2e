import { setFlagsFromString } from 'node:v8'
import { runInNewContext } from 'node:vm'
import fc from 'fast-check'
import { ExpiryDeadlines } from '../../../../../src/gossip/core/state/maps/deadlines.js'
import type { Entry } from '../../../../../src/gossip/core/state/maps/entry.js'

setFlagsFromString('--expose-gc')
const collectGarbage = runInNewContext('gc') as () => void

const entry = (version: number, key: string, deadlineMs: number): Entry => ({
  key,
  version,
  kind: 'set',
  value: null,
  deadlineMs,
  bytes: 1,
})

const dueAt = (deadlines: ExpiryDeadlines, nowMs: number, maxCount = Infinity): number[] =>
  deadlines.takeDue(nowMs, maxCount).map(({ entry }) => entry.version)

describe('deadlines', () => {
  it('ignore entries that never expire', () => {
    const deadlines = new ExpiryDeadlines()
    deadlines.newMap('p').put(entry(1, 'a', Infinity))
    expect(deadlines.earliestMs).toBe(Infinity)
    expect(dueAt(deadlines, 1e12)).toEqual([])
  })

  it('return each expired entry once, soonest first', () => {
    const deadlines = new ExpiryDeadlines()
    const map = deadlines.newMap('p')
    for (const each of [entry(1, 'a', 30), entry(2, 'b', 10), entry(3, 'c', 20)]) map.put(each)
    expect(deadlines.earliestMs).toBe(10)
    expect(dueAt(deadlines, 9)).toEqual([])
    expect(dueAt(deadlines, 20)).toEqual([2, 3])
    expect(deadlines.earliestMs).toBe(30)
    expect(dueAt(deadlines, 1000)).toEqual([1])
  })

  it('skip entries that were overwritten', () => {
    const deadlines = new ExpiryDeadlines()
    const map = deadlines.newMap('p')
    for (const each of [entry(1, 'a', 10), entry(2, 'a', 50)]) map.put(each)
    expect(dueAt(deadlines, 20)).toEqual([])
    expect(dueAt(deadlines, 50)).toEqual([2])
  })

  it('take a limited number of entries, also of a map that is gone', () => {
    const deadlines = new ExpiryDeadlines()
    const map = deadlines.newMap('p')
    for (const each of [1, 2, 3, 4, 5].map((i) => entry(i, `k${i}`, i))) map.put(each)
    expect(dueAt(deadlines, 10, 2)).toEqual([1, 2])
    map.clear()
    expect([dueAt(deadlines, 10, 2), deadlines.earliestMs]).toEqual([[], 5])
  })

  it('release most overwritten entries, even after 20,000 others have expired [slow]', async () => {
    const deadlines = new ExpiryDeadlines()
    const map = deadlines.newMap('p')
    const write = (version: number, key: string, deadlineMs: number): WeakRef<Entry> => {
      const each = entry(version, key, deadlineMs)
      map.put(each)
      return new WeakRef(each)
    }
    for (let i = 1; i <= 20_000; i++) write(i, `k${i}`, 1000)
    expect(dueAt(deadlines, 1000)).toHaveLength(20_000)
    map.clear()
    const rewritten = Array.from({ length: 10_000 }, (_, i) => write(20_001 + i, 'k', 1e9))
    await new Promise(setImmediate) // a WeakRef keeps its target until the current task ends
    collectGarbage()
    expect(rewritten.filter((each) => each.deref() !== undefined).length).toBeLessThan(2000)
    expect(dueAt(deadlines, 1e9)).toEqual([30_000])
  })

  it('match a plain list across cleanups [slow]', () => {
    const writes = fc.array(fc.tuple(fc.nat(9), fc.nat(1000)), { minLength: 2000, maxLength: 3000 })
    fc.assert(
      fc.property(writes, fc.nat(1000), (all, nowMs) => {
        const deadlines = new ExpiryDeadlines()
        const map = deadlines.newMap('p')
        all.forEach(([key, deadlineMs], i) => {
          const written = entry(i + 1, `k${key}`, deadlineMs)
          map.put(written)
        })
        const due = [...map].filter((held) => held.deadlineMs <= nowMs).map(({ version }) => version)
        expect(dueAt(deadlines, nowMs).sort((a, b) => a - b)).toEqual(due)
        expect(deadlines.earliestMs).toBeGreaterThan(nowMs)
      }),
      { numRuns: 20 },
    )
  })
})
