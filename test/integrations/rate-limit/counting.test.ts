// The rules of counting, one at a time and without a cluster.
import fc from 'fast-check'
import type { Peer } from 'grapevine-rx'
import { Allowance } from '../../../src/integrations/rate-limit/allowance.js'
import { readAt } from '../../../src/integrations/rate-limit/algorithm.js'
import {
  addressOf,
  applyUpdate,
  type Bucket,
  emptyBucket,
  mergeBuckets,
} from '../../../src/integrations/rate-limit/buckets.js'
import { type FixedWindow, fixedWindow } from '../../../src/integrations/rate-limit/fixed-window.js'
import { hitsOf, liveAt, maxOfGroups, withGroup } from '../../../src/integrations/rate-limit/hit-groups.js'
import { LocalCounter, reportsOf } from '../../../src/integrations/rate-limit/local-counter.js'
import { slidingWindow } from '../../../src/integrations/rate-limit/sliding-window.js'

const windowMs = 1000
const add = (hits: number) => ({ kind: 'add', hits, windowMs }) as const

describe('the allowance', () => {
  const peers = (...statuses: Peer['status'][]) => statuses.map((status, i) => ({ name: `peer-${i}`, status }) as Peer)

  test('is an equal share among the live nodes, rounded down, until it is withdrawn', () => {
    const allowance = new Allowance(0.5)
    allowance.setPeers(peers('alive', 'alive', 'failed', 'left'), 0)
    expect(allowance.hitsFor(100, windowMs, 0)).toBe(16)
    allowance.withdraw()
    expect(allowance.hitsFor(100, windowMs, 0)).toBe(0)
  })

  test('is 0 without a tolerance, even for an infinite limit', () => {
    expect(new Allowance(0).hitsFor(Infinity, windowMs, 0)).toBe(0)
  })

  test('reserves the share of each departed peer for one window', () => {
    const allowance = new Allowance(1)
    allowance.setPeers(peers('alive', 'alive'), 0)
    allowance.setPeers(peers('alive', 'left'), 100)
    allowance.setPeers(peers('failed', 'left'), 200)
    expect([1099, 1100, 1200].map((ms) => allowance.hitsFor(60, windowMs, ms))).toEqual([20, 30, 60])
  })

  test('remembers at most 1,000 departures', () => {
    const allowance = new Allowance(1)
    allowance.setPeers(peers(...Array<'alive'>(1500).fill('alive')), 0)
    allowance.setPeers([], 0)
    expect(allowance.hitsFor(1001 * 5000, windowMs, 0)).toBe(5000)
  })
})

describe('a fixed window', () => {
  const window = { hits: 2, sinceMs: -500, endsMs: 1000 }

  test.each([
    ['counts a hit until its end', 1, 999, { hits: 3 }],
    ['gives way to the next window at its end', 1, 1000, { hits: 1, sinceMs: 1000, endsMs: 2000 }],
    ['reaches back by at most one window', 1, 5000, { hits: 1, sinceMs: 4000, endsMs: 6000 }],
    ['never falls below 0', -3, 500, { hits: 0 }],
    ['is not opened by a read', 0, 1000, {}],
    ['is not opened by a decrement', -1, 1000, {}],
  ])('%s', (_, hits, nowMs, change) => {
    expect(fixedWindow.step(window, add(hits), nowMs)).toEqual({ ...window, ...change })
  })

  test.each([
    ['ignores a reported hit of an earlier window', 499, {}],
    ['begins with a reported hit that precedes its first one', 500, { hits: 3, endsMs: 500 }],
    ['counts a reported hit from the future now', 9000, { hits: 3 }],
  ])('%s', (_, endsMs, change) => {
    expect(fixedWindow.add(window, { hits: 1, endsMs }, windowMs, 100)).toEqual({ ...window, ...change })
  })

  test('ends at a reset, which takes back all its hits', () => {
    const reset = { kind: 'reset', windowMs } as const
    const after = fixedWindow.step(window, reset, 300)
    expect(after).toEqual({ hits: 0, sinceMs: 300, endsMs: 300 })
    expect(fixedWindow.hitsAdded(reset, window, after)).toBe(-2)
  })

  test('allows exactly the limit', () => {
    expect([1, 2].map((limit) => fixedWindow.isAllowed(window, limit))).toEqual([false, true])
  })
})

describe('a sliding window with a limit of 2', () => {
  test.each([
    ['allows the limit', 0, [0, 400], { isRefused: false, resetMs: 1000, endsMs: 1400 }],
    ['refuses a further request without counting it', 0, [0, 400, 999], { isRefused: true, groups: [{}, {}] }],
    ['frees a hit after one window', 0, [0, 400, 999, 1000], { isRefused: false, resetMs: 2000, groups: [{}, {}] }],
    ['starts no block at the limit', 5000, [0, 0], { isRefused: false, blockEndsMs: 0 }],
    ['lasts as long as its block', 5000, [0, 0, 0, 10], { isRefused: true, blockEndsMs: 5000, endsMs: 5000 }],
    ['refuses during a block, and does not extend it', 5000, [0, 0, 0, 4999], { isRefused: true, blockEndsMs: 5000 }],
    ['starts empty after a block', 100, [0, 0, 0, 100], { isRefused: false, blockEndsMs: 0, groups: [{}] }],
  ])('%s', (_, blockMs, timesMs, expected) => {
    const command = { windowMs, limit: 2, blockMs }
    const window = timesMs.reduce((last, ms) => slidingWindow.step(last, command, ms), slidingWindow.empty)
    expect(window).toMatchObject(expected)
    expect(slidingWindow.isAllowed(window, 2)).toBe(!expected.isRefused)
    expect(slidingWindow.hitsAdded(command, slidingWindow.empty, window)).toBe(expected.isRefused ? 0 : 1)
  })
})

test.each([
  ['stay exact and sorted below 100', 99, 26, 2, { endsMs: 26, hits: 2 }],
  ['merge into an earlier neighbor, at the later time', 100, 26, 1, { endsMs: 26, hits: 3 }],
  ['merge into a later neighbor, at the later time', 100, 24, 1, { endsMs: 25, hits: 3 }],
  ['merge only within a hundredth of the window', 100, 30, 2, { endsMs: 30, hits: 2 }],
])('groups of hits %s', (_, length, endsMs, index, expected) => {
  const groups = Array.from({ length }, (_, i) => ({ endsMs: 5 + 20 * i, hits: 1 }))
  expect(withGroup(groups, { endsMs, hits: 2 }, windowMs)[index]).toEqual(expected)
})

test('the time of a counter never runs backward', () => {
  const snapshot = { counter: {}, nowMs: 5, takenAtMs: 100 }
  expect([90, 110].map((ms) => readAt(snapshot, ms).nowMs)).toEqual([5, 15])
})

describe('a bucket', () => {
  const hit = (bucket: Bucket<FixedWindow>, hash: string, wallMs: number) =>
    applyUpdate(fixedWindow, bucket, { format: 1, hash, windowMs, reports: [], command: add(1) }, wallMs).state
  const hashes = Array.from({ length: 32 }, (_, i) => String(i))
  const full = hashes.reduce<Bucket<FixedWindow>>((bucket, hash) => hit(bucket, hash, 0), emptyBucket)

  test('refuses a 33rd key until a counter has ended, and still counts the others', () => {
    expect(() => hit(full, 'new', 999)).toThrow('no room')
    expect(hit(full, '0', 999).counters.at(-1)?.counter.hits).toBe(2)
    expect(hit(full, 'new', 1000).counters).toHaveLength(1)
  })

  test('keeps an ended counter for 2 s', () => {
    expect([2999, 3000].map((ms) => hit(full, '0', ms).counters.length)).toEqual([32, 1])
  })

  test('expires idle counters on time after the clock was set back', () => {
    expect(hit(hit(full, '0', -9000), '0', -6000).counters).toHaveLength(1)
  })
})

describe('a local counter', () => {
  const withBatchInFlight = () => {
    const local = new LocalCounter(fixedWindow, addressOf('ada'), 0)
    local.windowMs = windowMs
    local.count(add(1), 0)
    return { local, batch: local.takeBatch() }
  }

  test("adds the hits in flight and the unsent ones to the owner's answer", () => {
    const { local, batch } = withBatchInFlight()
    local.count(add(2), 0)
    local.takeBatch()
    local.count(add(4), 0)
    expect(local).toMatchObject({ unacknowledgedHits: 7, hasAnswer: false })
    local.acknowledge(batch, { counter: { hits: 10, sinceMs: 0, endsMs: 1000 }, nowMs: 500 }, 100)
    expect(local).toMatchObject({ unacknowledgedHits: 6, hasAnswer: true })
    expect(local.preview(add(0), 150)).toMatchObject({ counter: { hits: 16 }, nowMs: 550 })
  })

  test('sends a requeued batch again, but not a discarded one', () => {
    const { local, batch } = withBatchInFlight()
    local.requeue(batch, 0)
    expect(local).toMatchObject({ unacknowledgedHits: 1, hasUnsent: true })
    local.discard(local.takeBatch())
    expect(local).toMatchObject({ unacknowledgedHits: 0, hasUnsent: false })
  })

  test('sends decrements, but neither reads nor hits that the owner may have', () => {
    const { local } = withBatchInFlight()
    local.countUnreported(add(1), 0)
    expect([local.count(add(0), 0).counter.hits, local.hasUnsent]).toEqual([2, false])
    local.count(add(-1), 0)
    expect(local.hasUnsent).toBe(true)
  })

  test('neither keeps nor reports hits whose window has ended', () => {
    const { local } = withBatchInFlight()
    for (const ms of [0, 500, 1000]) local.count(add(1), ms)
    const { groups } = local.takeBatch()
    expect(groups).toHaveLength(2)
    expect(reportsOf(groups, 1500.5)).toEqual([{ hits: 1, remainingMs: 500 }])
  })
})

describe('a merge', () => {
  const withHits = (bucket: Bucket<FixedWindow>, hash: string, hits: number, wallMs = 0) =>
    applyUpdate(fixedWindow, bucket, { format: 1, hash, windowMs, reports: [], command: add(hits) }, wallMs).state
  const bucketOf = (hitsByHash: Record<string, number>, wallMs = 0) =>
    Object.entries(hitsByHash).reduce<Bucket<FixedWindow>>(
      (bucket, [hash, hits]) => withHits(bucket, hash, hits, wallMs),
      emptyBucket,
    )
  const hitsIn = ({ counters }: Bucket<FixedWindow>) =>
    Object.fromEntries(counters.map(({ hash, counter }) => [hash, counter.hits]))

  test('keeps the keys of both sides with their higher counts, also when it is repeated', () => {
    const loser = bucketOf({ b: 1, c: 5, d: 2 })
    const merged = mergeBuckets(fixedWindow, bucketOf({ a: 1, b: 5, c: 1 }), loser, 10)
    expect(hitsIn(merged)).toEqual({ a: 1, b: 5, c: 5, d: 2 })
    expect(mergeBuckets(fixedWindow, merged, loser, 10)).toEqual(merged)
  })

  test('ignores a window that has ended, and a bucket of another format', () => {
    const winner = bucketOf({ a: 1 }, 500)
    expect(hitsIn(mergeBuckets(fixedWindow, winner, bucketOf({ a: 5 }), windowMs))).toEqual({ a: 1 })
    expect(mergeBuckets(fixedWindow, winner, { ...bucketOf({ a: 5 }), format: 2 }, 500)).toBe(winner)
  })

  test('keeps counting the keys of two full buckets, and takes no further key', () => {
    const full = (side: string) =>
      bucketOf(Object.fromEntries(Array.from({ length: 32 }, (_, i) => [`${side}${i}`, 1])))
    const merged = mergeBuckets(fixedWindow, full('a'), full('b'), 0)
    expect(hitsIn(withHits(merged, 'b31', 1))).toMatchObject({ a0: 1, b31: 2 })
    expect(() => withHits(merged, 'c', 1)).toThrow('no room')
    expect(mergeBuckets(fixedWindow, merged, full('c'), 0)).toEqual(merged)
  })

  test('keeps the remaining times of sliding windows whose clocks differ, and a block until it ends', () => {
    const hit = (limit: number, nowMs: number) =>
      slidingWindow.step(slidingWindow.empty, { windowMs, limit, blockMs: 300 }, nowMs)
    const open = { counter: hit(1, 0), nowMs: 600 }
    const mergedAt = (nowMs: number) => slidingWindow.merge(open, { counter: hit(0, 5000), nowMs }).counter
    expect(mergedAt(5100)).toMatchObject({ groups: [{ hits: 1, endsMs: 900 }], blockEndsMs: 200, endsMs: 900 })
    expect(mergedAt(5300)).toMatchObject({ groups: [{ hits: 1, endsMs: 400 }], blockEndsMs: 0 })
  })

  test('gives a sliding window the higher count at each time', () => {
    const groups = fc.array(fc.record({ endsMs: fc.nat(9), hits: fc.nat(5) }))
    fc.assert(
      fc.property(groups, groups, fc.nat(9), (one, other, ms) => {
        const higher = Math.max(hitsOf(liveAt(one, ms)), hitsOf(liveAt(other, ms)))
        expect(hitsOf(liveAt(maxOfGroups(one, other), ms))).toBe(higher)
      }),
    )
  })
})
