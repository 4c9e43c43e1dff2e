// Tests the counters and algorithms in isolation, without a cluster.
import * as fc from 'fast-check'
import {
  type Command,
  type Counter,
  extendExpiry,
  groupsAfter,
  hitsOf,
  merge as mergeAt,
  withGroup,
  type Writer,
} from '../../../src/features/rate-limit/counter.js'
import { fixedWindow } from '../../../src/features/rate-limit/express.js'
import { decode, encode } from '../../../src/features/rate-limit/protocol.js'

const windowMs = 1000
const commandOf = (kind: Command['kind']): Command => ({ kind, windowMs, limit: 2, blockMs: 0 })
const writerOf = (id: number): Writer => ({ id, version: 0 })
const countAt = (counter: Counter, nowMs = 0): number => hitsOf(groupsAfter(counter, nowMs - windowMs))
const merge = (ours: Counter, theirs: Counter): Counter => mergeAt(ours, theirs, 0)
const sent = (counter: Counter, delayMs = 0): Counter => decode(encode(counter, 0), delayMs)

const after = (before: Counter, writer: Writer, kind: Command['kind'], nowMs = 0): Counter => {
  const counter = sent(before)
  fixedWindow.apply(counter, writer, commandOf(kind), nowMs)
  extendExpiry(counter, commandOf(kind))
  return counter
}

describe('merging counters', () => {
  test('counts each hit once, regardless of merge order or repetition', async () => {
    const steps = fc.array(fc.record({ at: fc.nat(2), mergesFrom: fc.nat(2) }), { maxLength: 20 })
    const property = fc.property(steps, (steps) => {
      const writers = [0, 1, 2].map(writerOf)
      const counters: Counter[] = [[], [], []]
      for (const { at, mergesFrom } of steps)
        counters[at] = after(merge(counters[at]!, counters[mergesFrom]!), writers[at]!, 'increment')
      expect([countAt(counters.reduce(merge)), countAt(counters.reduceRight(merge))]).toEqual([
        steps.length,
        steps.length,
      ])
    })
    await fc.assert(property)
  })

  test("doesn't let a stale copy undo a reset, even if that copy has since changed", () => {
    const first = writerOf(1)
    const old = after([], first, 'increment')
    const reset = after(after(old, writerOf(2), 'reset'), writerOf(3), 'reset')
    expect(countAt(merge(reset, after(old, writerOf(4), 'increment')))).toBe(0)
    expect(countAt(merge(after(old, first, 'increment'), reset))).toBe(0)
  })

  test('keeps hits from a later window whose owner has forgotten the reset', () => {
    const reset = after([], writerOf(1), 'reset')
    expect(countAt(mergeAt(reset, after([], writerOf(2), 'increment', 1000), 1000), 1000)).toBe(1)
  })

  test("expires all writers' hits in a fixed window together, even if their copies were delayed", () => {
    const old = after([], writerOf(1), 'increment')
    const continued = after(sent(old, 30), writerOf(2), 'increment', 500)
    const merged = merge(merge(old, continued), sent(old, 70))
    expect([countAt(merged, 1029), countAt(merged, 1030)]).toEqual([2, 0])
  })
})

test.each([
  ['ignores a late hit from the previous window', { atMs: 999, hits: 1 }, { atMs: 1200, hits: 1 }],
  ['starts earlier if a late hit predates its first hit', { atMs: 1000, hits: 1 }, { atMs: 1000, hits: 2 }],
  ['counts a hit in its last millisecond', { atMs: 2199, hits: 1 }, { atMs: 1200, hits: 2 }],
  ['is replaced by a new window once it ends', { atMs: 2200, hits: 1 }, { atMs: 2200, hits: 1 }],
  ['never falls below 0', { atMs: 1300, hits: -3 }, { atMs: 1200, hits: 0 }],
  ['is not opened by a decrement', { atMs: 2200, hits: -1 }, { atMs: 1200, hits: 1 }],
])('a fixed window %s', (_, added, expected) => {
  const writer = writerOf(1)
  const counter = after(after([], writer, 'increment'), writer, 'increment', 1200)
  fixedWindow.add(counter, writer, added, commandOf('read'))
  expect(groupsAfter(counter, -Infinity)).toEqual([expected])
})

test.each([
  ['stay separate while there are fewer than 100', 99, 26, { atMs: 26, hits: 2 }],
  ['merge with an earlier neighbor, keeping the later time', 100, 26, { atMs: 26, hits: 3 }],
  ['merge with a later neighbor, keeping the later time', 100, 24, { atMs: 25, hits: 3 }],
  ['only merge if they are within 1% of the window of each other', 100, 30, { atMs: 30, hits: 2 }],
])('hit groups %s', (_, length, atMs, expected) => {
  const groups = Array.from({ length }, (_, i) => ({ atMs: 5 + 20 * i, hits: 1 }))
  expect(withGroup(groups, { atMs, hits: 2 }, windowMs)).toContainEqual(expected)
})
