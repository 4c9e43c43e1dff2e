import { setFlagsFromString } from 'node:v8'
import { runInNewContext } from 'node:vm'
import * as fc from 'fast-check'
import { ExpiryDeadlines } from '../../../../../src/gossip/core/state/maps/deadlines.js'
import type { Entry } from '../../../../../src/gossip/core/state/maps/entry.js'

const whileCopying = (isCopying: (owner: string) => boolean): ExpiryDeadlines =>
  new ExpiryDeadlines({ isHeldByJoin: isCopying, isHeldByWriter: isCopying, isHeldForAll: () => false })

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

describe('ExpiryDeadlines', () => {
  it('ignores entries that never expire', () => {
    const deadlines = new ExpiryDeadlines()
    deadlines.newMap('p').put(entry(1, 'a', Infinity))
    expect(deadlines.earliestMs).toBe(Infinity)
    expect(dueAt(deadlines, 1e12)).toEqual([])
  })

  it('returns each expired entry once, earliest first', () => {
    const deadlines = new ExpiryDeadlines()
    const map = deadlines.newMap('p')
    for (const each of [entry(1, 'a', 30), entry(2, 'b', 10), entry(3, 'c', 20)]) map.put(each)
    expect(deadlines.earliestMs).toBe(10)
    expect(dueAt(deadlines, 9)).toEqual([])
    expect(dueAt(deadlines, 20)).toEqual([2, 3])
    expect(deadlines.earliestMs).toBe(30)
    expect(dueAt(deadlines, 1000)).toEqual([1])
  })

  it('skips entries that were overwritten', () => {
    const deadlines = new ExpiryDeadlines()
    const map = deadlines.newMap('p')
    for (const each of [entry(1, 'a', 10), entry(2, 'a', 50)]) map.put(each)
    expect(dueAt(deadlines, 20)).toEqual([])
    expect(dueAt(deadlines, 50)).toEqual([2])
  })

  it('returns at most `maxCount` entries, and none from a cleared map', () => {
    const deadlines = new ExpiryDeadlines()
    const map = deadlines.newMap('p')
    for (const each of [1, 2, 3, 4, 5].map((i) => entry(i, `k${i}`, i))) map.put(each)
    expect(dueAt(deadlines, 10, 2)).toEqual([1, 2])
    map.clear()
    expect([dueAt(deadlines, 10, 2), deadlines.earliestMs]).toEqual([[], Infinity])
  })

  it("holds back a writer's expired entries while waiting to hear from it, without delaying other writers", () => {
    const awaited = new Set(['p'])
    const deadlines = whileCopying((owner) => awaited.has(owner))
    deadlines.newMap('p').put(entry(1, 'a', 10))
    deadlines.newMap('q').put(entry(2, 'a', 20))
    expect([deadlines.earliestMs, dueAt(deadlines, 30), deadlines.earliestMs]).toEqual([20, [2], Infinity])
    awaited.clear()
    expect(dueAt(deadlines, 30)).toEqual([1])
  })

  it('finds the writers of soon-to-expire values without scanning every value', () => {
    const deadlines = new ExpiryDeadlines()
    const map = deadlines.newMap('p')
    for (let i = 1; i <= 1000; i++) map.put(entry(i, `k${i}`, 10))
    deadlines.newMap('later').put(entry(1, 'a', 11))
    const get = jest.fn(() => 10)
    for (const each of map) Object.defineProperty(each, 'deadlineMs', { get })
    expect([...deadlines.ownersEndingBy(10)]).toEqual(['p'])
    expect(get.mock.calls.length).toBeLessThan(10)
  })

  it('keeps one heap item per map when the same deadline repeatedly becomes the earliest again', () => {
    let visits = 0
    const deadlines = whileCopying(() => ++visits > 0)
    const maps = Array.from({ length: 20 }, (_, i) => deadlines.newMap(`p${i}`))
    for (const map of maps) map.put(entry(1, 'lease', 1e9))
    for (let version = 2; version < 200; version += 2) {
      for (const map of maps) {
        map.put(entry(version, 'lock', 10))
        map.put({ ...entry(version + 1, 'lock', Infinity), kind: 'deleted' })
      }
    }
    // The callback says that a join is still copying every map, so nothing may expire yet. The search for the earliest
    // deadline therefore visits every heap item that isn't obsolete.
    expect([deadlines.earliestMs, visits]).toEqual([Infinity, maps.length])
  })

  it.each(['deleted', 'dropped'])('frees most of the values that were %s from a quiet map [slow]', async (how) => {
    const map = new ExpiryDeadlines().newMap('p')
    for (let i = 1; i <= 1000; i++) map.put(entry(i, `k${i}`, 1e9))
    const values = [...map].map((each) => {
      if (how === 'dropped') map.drop(each)
      else map.put({ ...entry(1000 + each.version, each.key, Infinity), kind: 'deleted' })
      return new WeakRef(each)
    })
    await new Promise(setImmediate)
    collectGarbage()
    expect(values.filter((each) => each.deref() !== undefined).length).toBeLessThan(200)
    expect(map.valueCount).toBe(0)
  })

  it('frees most overwritten entries, even after 20,000 others have expired [slow]', async () => {
    const deadlines = new ExpiryDeadlines()
    const map = deadlines.newMap('p')
    const write = (version: number, key: string, deadlineMs: number): WeakRef<Entry> =>
      new WeakRef(map.put(entry(version, key, deadlineMs)).after)
    for (let i = 1; i <= 20_000; i++) write(i, `k${i}`, 1000)
    expect(dueAt(deadlines, 1000)).toHaveLength(20_000)
    map.clear()
    const rewritten = Array.from({ length: 10_000 }, (_, i) => write(20_001 + i, 'k', 1e9))
    await new Promise(setImmediate) // a WeakRef keeps its target alive until the current task ends
    collectGarbage()
    expect(rewritten.filter((each) => each.deref() !== undefined).length).toBeLessThan(2000)
    expect(dueAt(deadlines, 1e9)).toEqual([30_000])
  })

  it('behaves like a plain list across cleanups [slow]', async () => {
    const deadline = fc.oneof({ arbitrary: fc.nat(1000), weight: 9 }, fc.constant(Infinity))
    const write = fc.record({ owner: fc.nat(3), key: fc.nat(9), deadlineMs: deadline })
    await fc.assert(
      fc.property(fc.array(write, { minLength: 2000, maxLength: 3000 }), fc.nat(1000), (writes, nowMs) => {
        const deadlines = whileCopying((owner) => owner === '0')
        const maps = ['0', '1', '2', '3'].map((owner) => deadlines.newMap(owner))
        writes.forEach(({ owner, key, deadlineMs }, i) => maps[owner]!.put(entry(i + 1, `k${key}`, deadlineMs)))
        const ending = maps.map((map) => [...map].filter((held) => held.deadlineMs <= nowMs))
        const owners = ending.flatMap(({ length }, owner) => (length > 0 ? String(owner) : []))
        expect([...deadlines.ownersEndingBy(nowMs)].sort()).toEqual(owners)
        const due = ending
          .slice(1)
          .flat()
          .sort((a, b) => a.deadlineMs - b.deadlineMs || a.version - b.version)
        expect(dueAt(deadlines, nowMs)).toEqual(due.map(({ version }) => version))
        expect(deadlines.earliestMs).toBeGreaterThan(nowMs)
      }),
      { numRuns: 20 },
    )
  })
})
