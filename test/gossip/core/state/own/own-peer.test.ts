import { setFlagsFromString } from 'node:v8'
import { runInNewContext } from 'node:vm'
import type { Json } from '../../../../../src/lib/pure/json.js'
import { ExpiryDeadlines } from '../../../../../src/gossip/core/state/maps/deadlines.js'
import type { TombstoneSettings } from '../../../../../src/gossip/core/state/own/tombstones.js'
import { OwnPeer } from '../../../../../src/gossip/core/state/own/own-peer.js'
import { jsonSizes } from '../../../../../src/gossip/network/wire/peer-state.js'
import { addressOf, liveMap } from '../../support/make.js'

const graceMs = 1000

const settings = { tombstoneGraceMs: graceMs, roundIntervalMs: 10, maxKeysPerPeer: 200_000, busyWritesPerSecond: 20 }

const make = (changed: Partial<TombstoneSettings> = {}) => {
  const deadlines = new ExpiryDeadlines()
  const own = new OwnPeer('me', addressOf('me'), 1024, deadlines, jsonSizes, { ...settings, ...changed })
  const write = (key: string, value: Json, deadlineMs = Infinity, nowMs = 0) =>
    own.write({ key, value, deadlineMs, bytes: 10 }, nowMs) ? own.entries.get(key) : undefined
  const expireUntil = (nowMs: number): void => {
    for (const due of deadlines.takeDue(nowMs, Infinity)) {
      if (due.map === own.entries) own.expire(due.entry, nowMs)
    }
  }
  const kinds = () => [...own.entries].map(({ key, kind, version }) => `${kind} ${key}@${version}`)
  return { own, write, expireUntil, kinds }
}

const remove = (own: OwnPeer, key: string, nowMs: number): boolean =>
  own.write({ key, value: undefined, deadlineMs: Infinity, bytes: 5 }, nowMs)

describe('OwnPeer', () => {
  it('increments its version on each write', () => {
    const { own, write, kinds } = make()
    write('a', 1)
    write('b', 1)
    write('a', 2)
    remove(own, 'b', 0)
    expect(kinds()).toEqual(['set a@3', 'deleted b@4'])
    expect(own.maxVersion).toBe(4)
  })

  it('skips a write with an unchanged value, unless the old or new value has a TTL', () => {
    const { own, write } = make()
    write('a', { x: [1] })
    expect(write('a', { x: [1] })).toBeUndefined()
    expect(write('a', { x: [1] }, 500)?.version).toBe(2)
    expect(write('a', { x: [1] }, 500)?.version).toBe(3)
    expect(write('a', { x: [1] })?.version).toBe(4)
    expect(write('a', { x: [1] })).toBeUndefined()
    expect(own.maxVersion).toBe(4)
  })

  it.each<[string, Json, Json]>([
    ['valueOf', { valueOf: 1 }, { valueOf: 2 }],
    ['toString', { toString: 'a' }, { toString: 'b' }],
    // eslint-disable-next-line @typescript-eslint/no-base-to-string -- this `constructor` is plain data
    ['constructor', { constructor: { name: 'a' } }, { constructor: { name: 'b' } }],
  ])('correctly compares objects that have a property named %s', (_, before, after) => {
    const { own, write } = make()
    write('a', before)
    expect(write('a', structuredClone(before))).toBeUndefined()
    expect(write('a', after)?.version).toBe(2)
    expect(own.maxVersion).toBe(2)
  })

  it("can set a deleted key again, and ignores deletes of keys that aren't set", () => {
    const { own, write } = make()
    expect(remove(own, 'a', 0)).toBe(false)
    write('a', 1)
    remove(own, 'a', 0)
    expect(remove(own, 'a', 0)).toBe(false)
    expect(write('a', 1)?.version).toBe(3)
  })

  it('uses the new deadline when a key is set again before it expires', () => {
    const { own, write, expireUntil, kinds } = make()
    write('longer', 1, 100)
    write('longer', 1, 300, 50)
    write('for ever', 1, 100)
    write('for ever', 1, Infinity, 50)
    expireUntil(200)
    expect(kinds()).toEqual(['set longer@2', 'set for ever@4'])
    expireUntil(300)
    expect(kinds()).toEqual(['expired longer@2', 'set for ever@4'])
    expect(own.maxVersion).toBe(4)
  })
})

describe("OwnPeer's tombstones", () => {
  it('only count the size of the key, not the old value', () => {
    const { own, expireUntil } = make()
    const bytes = jsonSizes.entry('a', null)
    for (const key of ['a', 'b']) own.write({ key, value: 1, deadlineMs: 100, bytes: 8000 }, 0)
    own.write({ key: 'b', value: 2, deadlineMs: 50, bytes: 8000 }, 60) // this write expired while it was queued
    expect(own.entries.get('b')).toMatchObject({ kind: 'expired', bytes })
    expireUntil(100)
    expect(own.entries.get('a')).toMatchObject({ kind: 'expired', bytes })
  })
})

describe("OwnPeer's tombstone collection", () => {
  it("raises the GC version once a tombstone's grace period is over, and not before", () => {
    const { own, write, kinds } = make()
    write('a', 1)
    remove(own, 'a', 0)
    own.collect(graceMs - 1)
    expect([own.gcVersion, kinds()]).toEqual([0, ['deleted a@2']])
    own.collect(graceMs)
    expect([own.gcVersion, kinds()]).toEqual([2, []])
  })

  it('runs once per half grace period under a steady stream of deletions', () => {
    const { own, write } = make()
    const collections: number[] = []
    for (let nowMs = 0; nowMs < 3 * graceMs; nowMs += 10) {
      write(`k${nowMs}`, 1, Infinity, nowMs)
      remove(own, `k${nowMs}`, nowMs)
      const before = own.gcVersion
      own.collect(nowMs)
      if (own.gcVersion === before) continue
      collections.push(nowMs)
      expect(own.entries.tombstoneCount).toBe(graceMs / 2 / 10)
    }
    expect(collections).toEqual([1000, 1510, 2020, 2530])
  })

  it('also collects a more recent tombstone if it has a lower version', () => {
    const { own, write, expireUntil } = make()
    write('late', 1, 900)
    write('early', 1)
    remove(own, 'early', 0)
    expireUntil(900)
    own.collect(graceMs - 1)
    expect(own.gcVersion).toBe(0)
    own.collect(graceMs)
    expect([own.gcVersion, own.entries.size]).toEqual([3, 0])
  })

  it.each([
    [0, 1024],
    [2000, 2000],
  ])('shrinks a backlog after ten rounds, so that a node with %i values keeps %i tombstones', (values, tombstones) => {
    const { own, write } = make()
    for (let i = 0; i < values + 3000; i++) write(`k${i}`, 1)
    for (let i = 0; i < 3000; i++) remove(own, `k${i}`, 0)
    own.collect(10 * settings.roundIntervalMs - 1)
    expect(own.entries.tombstoneCount).toBe(3000)
    for (const round of [10, 11, 12]) own.collect(round * settings.roundIntervalMs)
    expect([own.entries.valueCount, own.entries.tombstoneCount]).toEqual([values, tombstones])
  })

  it('keeps only the newest `maxKeysPerPeer` tombstones, regardless of age', () => {
    const { own, write, expireUntil, kinds } = make({ maxKeysPerPeer: 2 })
    for (const key of ['a', 'b', 'c']) {
      write(key, 1)
      remove(own, key, 0)
    }
    expect(kinds()).toEqual(['deleted b@4', 'deleted c@6'])
    write('d', 1, 5)
    expireUntil(5)
    expect(kinds()).toEqual(['deleted c@6', 'expired d@7'])
  })

  it('keeps no tombstone for an expired value whose version is below the GC version', () => {
    const { own, write, expireUntil, kinds } = make()
    write('late', 1, 5000)
    write('early', 1)
    remove(own, 'early', 0)
    own.collect(graceMs)
    expect(own.gcVersion).toBe(3)
    expireUntil(5000)
    expect(kinds()).toEqual([])
  })

  it('leaves a deleted key alone if it was set again', () => {
    const { own, write, kinds } = make()
    write('a', 1)
    remove(own, 'a', 0)
    write('a', 2)
    own.collect(10 * graceMs)
    expect(kinds()).toEqual(['set a@3'])
    expect(own.gcVersion).toBe(0)
  })

  it('works through a backlog 1,000 at a time, while keeping up with new tombstones', () => {
    const { own, write } = make()
    const addTombstones = (prefix: string, count: number, nowMs: number) => {
      for (let i = 0; i < count; i++) write(`${prefix}${i}`, 1)
      for (let i = 0; i < count; i++) remove(own, `${prefix}${i}`, nowMs)
    }
    addTombstones('old', 5000, 0)
    own.collect(0)
    own.collect(graceMs)
    expect(own.entries.size).toBe(4000)
    addTombstones('new', 2000, graceMs)
    own.collect(graceMs)
    expect(own.entries.size).toBe(3000)
  })

  it('handles 150,000 tombstones without a stack overflow [slow]', () => {
    const { own, write } = make()
    for (let i = 0; i < 150_000; i++) {
      write(`k${i}`, 1)
      remove(own, `k${i}`, 0)
    }
    own.collect(graceMs)
    expect(own.gcVersion).toBe(300_000)
    expect(own.entries.size).toBe(0)
  })
})

describe('OwnPeer', () => {
  it('keeps its entries and their versions when it switches to a new generation', () => {
    const { own, write, expireUntil } = make()
    write('a', 1)
    write('b', 2)
    write('gone', 3)
    remove(own, 'gone', 0)
    write('short', 4, 10)
    write('long', 5, 1000)
    write('b', 6)
    const heartbeat = own.heartbeat
    own.reissue(2048)
    expect([own.generation, own.maxVersion, own.pushedVersion]).toEqual([2048, 7, 0])
    expect(own.heartbeat).toBeGreaterThan(heartbeat)
    expireUntil(1000)
    expect(liveMap(own.entries)).toEqual({ a: 1, b: 6 })
  })

  it('still collects tombstones after it raises its generation', () => {
    const { own, write } = make()
    write('a', 1)
    remove(own, 'a', 0)
    own.reissue(2048)
    write('b', 1)
    remove(own, 'b', 0)
    own.collect(graceMs)
    expect(own.gcVersion).toBe(4)
  })

  it('increments its heartbeat when it leaves', () => {
    const { own } = make()
    const heartbeat = own.heartbeat
    own.leave(77)
    expect([own.status, own.statusSinceMs, own.heartbeat]).toEqual(['left', 77, heartbeat + 1])
  })
})

test('OwnPeer frees obsolete tombstones when the same key is deleted repeatedly', async () => {
  setFlagsFromString('--expose-gc')
  const collectGarbage = runInNewContext('gc') as () => void
  const { own, write } = make()
  const tombstones = Array.from({ length: 10_000 }, () => {
    write('k', 1)
    remove(own, 'k', 0)
    return new WeakRef(own.entries.get('k')!)
  })
  await new Promise(setImmediate) // a WeakRef keeps its target alive until the current task ends
  collectGarbage()
  expect(tombstones.filter((each) => each.deref() !== undefined).length).toBeLessThan(20)
  own.collect(graceMs)
  expect(own.gcVersion).toBe(20_000)
})
