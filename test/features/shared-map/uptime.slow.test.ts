// Tests shared maps that have run for over an hour, when tombstones pass the horizon and can be purged. To save time,
// all clocks jump over the idle part of that hour together.
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { createJobs } from '../../../src/features/jobs/index.js'
import { rowTypeOf } from '../../../src/features/shared-map/persistence/bucket-rows.js'
import { bucketOf, EntryTable } from '../../../src/features/shared-map/table/entry-table.js'
import type { SharedMap, SharedMapOptions } from '../../../src/features/shared-map/index.js'
import type { SimulatedCluster } from '../../../src/tools/testing/index.js'
import { SimulatedDatabase } from '../storage/simulated-database.js'
import { contentOf, MapDeployment } from './support.js'

const minuteMs = 60_000
let deployment: MapDeployment
let cluster: SimulatedCluster
let database: SimulatedDatabase
let skippedMs: number

beforeEach(() => {
  deployment = new MapDeployment({ options: { tuning: { roundIntervalMs: 5000, heartbeatIntervalMs: 5000 } } })
  cluster = deployment.cluster
  database = new SimulatedDatabase(cluster.scheduler)
  skippedMs = 0
})

afterEach(() => jest.restoreAllMocks())

const skipMinutes = (minutes: number): void => {
  skippedMs += minutes * minuteMs
  for (const name of cluster.names) cluster.time(name).skip(minutes * minuteMs)
}

const joinWith = (host: string, options: SharedMapOptions = {}, aheadMs = 0): SharedMap =>
  deployment.join(host, options, { clockOffsetMs: skippedMs + aheadMs })

const storeOf = (host: string) => ({ store: database.storeFor(host, () => cluster.time(host)) })

/**
 * Keys that all hash to the same bucket as "busy". Each bucket keeps ten old tombstones of each kind, so sharing a
 * bucket triggers purging with far fewer keys.
 */
const crowdedKeys: string[] = []
for (let i = 0; crowdedKeys.length < 200; i++) if (bucketOf(`s${i}`) === bucketOf('busy')) crowdedKeys.push(`s${i}`)

/**
 * Starts counting `put` calls on all tables, which covers local writes and entries from peers or the store. Returns a
 * function that reads the count.
 */
const countOffers = (): (() => number) => {
  const put = jest.spyOn(EntryTable.prototype, 'put')
  return () => put.mock.calls.length
}

const offsetsMs = [0, 3000, -90_000, 10 * minuteMs, -60 * minuteMs, 60 * minuteMs]

describe.each(offsetsMs)('in-sync replicas with one clock off by %i ms', (aheadMs) => {
  /**
   * Advances time until the tombstones are past every replica's horizon, letting the replicas compare after each jump.
   */
  const age = (): void => {
    for (let minutes = 0; minutes < 130; minutes += 10) {
      skipMinutes(9)
      cluster.advanceBy(minuteMs)
    }
  }

  it("don't transfer any entries while their tombstones pass the horizon", () => {
    const maps = [joinWith('a'), joinWith('b', {}, aheadMs), joinWith('c')]
    for (const [i, key] of crowdedKeys.entries()) {
      const map = maps[i % 3]!
      if (i % 5 === 0) map.delete(key)
      else map.set(key, i, { ttlMs: 1 + i * 20_000 })
    }
    maps[0]!.set('busy', 'stays')
    cluster.advanceBy(10_000)
    const offers = countOffers()
    age()
    expect(offers()).toBe(0)
    expect(maps.map(contentOf)).toEqual(Array(3).fill({ busy: 'stays' }))
  })

  it("don't transfer any job records while those records expire", () => {
    const [jobs] = [0, aheadMs, 0].map((clockOffsetMs, i) => createJobs(cluster.start(`n${i}`, { clockOffsetMs })))
    cluster.advanceBy(20_000)
    const work = jest.fn()
    for (let i = 1; i <= 20; i++) void jobs!.once(`import ${i}`, work, { keepMs: i * 3 * minuteMs })
    cluster.advanceBy(20_000)
    expect(work).toHaveBeenCalledTimes(20)
    const offers = countOffers()
    age()
    expect(offers()).toBe(0)
  })
})

describe('expired values', () => {
  const limit = { maxMapBytes: 100_000 }
  /** Writes values until the map is full, and returns how many fit. */
  const fill = (map: SharedMap, prefix: string, valueBytes: number): number => {
    let count = 0
    const write = (): void => {
      for (; count < 10_000; count++) map.set(`${prefix}${count + 1000}`, 'x'.repeat(valueBytes), { ttlMs: 1000 })
    }
    expect(write).toThrow('the map is full')
    return count
  }

  it.each([50, 3000, 5000])(
    'count toward maxMapBytes for an hour, even with a deploy every 20 minutes (%i bytes each)',
    async (valueBytes) => {
      let maps = ['a0', 'b0'].map((host) => joinWith(host, limit))
      const room = fill(maps[0]!, 'a', valueBytes)
      for (const release of [1, 2, 3]) {
        skipMinutes(19)
        const old = cluster.names
        maps = [`a${release}`, `b${release}`].map((host) => joinWith(host, limit))
        for (const host of old) await deployment.leave(host)
        // Expiry frees each value's alarm, which is over a third of a small entry.
        expect(() => maps[0]!.set('large', 'x'.repeat(valueBytes === 50 ? 40_000 : 20_000))).toThrow('the map is full')
      }
      skipMinutes(4)
      // The count is approximate because the new writer's id may have a different number of digits.
      expect(fill(maps[0]!, 'b', valueBytes) / room).toBeCloseTo(1, 1)
    },
  )

  it("don't count toward maxMapBytes if they're loaded from a file an hour later", async () => {
    const folder = mkdtempSync(join(tmpdir(), 'shared-map-'))
    const options = { ...limit, file: join(folder, 'map.json') }
    const first = joinWith('a', options)
    const room = fill(first, 'a', 5000)
    await first.replicated()
    cluster.crash('a')
    skipMinutes(62)
    const second = joinWith('a', options)
    expect(fill(second, 'b', 5000)).toBe(room)
    await second.replicated()
    rmSync(folder, { recursive: true })
  })

  it("don't free up their space a second time if they're overwritten an hour later", () => {
    const map = joinWith('a', limit)
    map.set('old', 'x'.repeat(3000), { ttlMs: 1000 })
    skipMinutes(62)
    fill(map, 'a', 50)
    expect(() => map.set('old', 'x'.repeat(3000))).toThrow('the map is full')
  })
})

test("a new replica doesn't restart the one-hour retention of the expired values that it copies", () => {
  const first = joinWith('a')
  for (const key of crowdedKeys) first.set(key, 'x'.repeat(5000), { ttlMs: 1000 })
  skipMinutes(55)
  joinWith('b')
  cluster.crash('a')
  skipMinutes(8)
  cluster.advanceBy(minuteMs)
  const offers = countOffers()
  joinWith('c')
  expect(offers()).toBe(10) // the old tombstones that the bucket keeps
})

test("a new process doesn't save any rows for expired values that it copies from a peer", () => {
  const first = joinWith('a', storeOf('a'))
  first.set('session', 1, { ttlMs: 1000 })
  cluster.advanceBy(10_000)
  skipMinutes(10)
  cluster.advanceBy(10_000)
  const saved: string[] = []
  database.fateOf = ({ method, type, ids }) => {
    if (method === 'save' && type === rowTypeOf('flags')) saved.push(...ids)
    return undefined
  }
  joinWith('b', storeOf('b'))
  cluster.advanceBy(20_000)
  expect(saved).toEqual([])
})

describe('the store row of a frequently written key', () => {
  const entriesInRow = (): number => {
    const { meta } = database.rowOf(rowTypeOf('flags'), String(bucketOf('busy')))!
    return (JSON.parse(meta) as { entries: unknown[] }).entries.length
  }

  const startTwo = (aheadMs: number): SharedMap[] => [joinWith('a', storeOf('a')), joinWith('b', storeOf('b'), aheadMs)]

  const writeEachSecond = (maps: readonly SharedMap[], seconds: number): void => {
    for (let second = 0; second < seconds; second++) {
      maps[second % maps.length]!.set('busy', second)
      cluster.advanceBy(1000)
    }
  }

  it('is purged of expired values after an hour, even if two replicas take turns saving it', () => {
    const maps = startTwo(0)
    for (const key of crowdedKeys) maps[0]!.set(key, 1, { ttlMs: 1000 })
    cluster.advanceBy(10_000)
    skipMinutes(58)
    writeEachSecond(maps, 60)
    expect(entriesInRow()).toBe(201)
    writeEachSecond(maps, 200)
    expect(entriesInRow()).toBe(11)
  })

  it('is saved only by the writer, even if the other replica purges its tombstones ten minutes later', () => {
    const [other, ahead] = startTwo(10 * minuteMs)
    for (const key of crowdedKeys) other!.delete(key)
    cluster.advanceBy(10_000)
    skipMinutes(55)
    writeEachSecond([ahead!], 20)
    const savers = new Set<string>()
    database.fateOf = ({ method, host, ids }) => {
      if (method === 'save' && !ids.includes('marks')) savers.add(host)
      return undefined
    }
    for (let i = 0; i < 10; i++) {
      // Pause the other replica, because if it polled between the write and its save, it would save the write too.
      cluster.pause('a')
      writeEachSecond([ahead!], 1)
      cluster.resume('a')
      cluster.advanceBy(6000)
    }
    expect([entriesInRow(), [...savers]]).toEqual([11, ['b']])
  })
})

describe('a deletion made during a partition', () => {
  it.each([0, 50 * minuteMs, -50 * minuteMs])(
    "reaches the isolated replica 55 minutes later when that replica's clock is off by %i ms",
    (aheadMs) => {
      const maps = [joinWith('a'), joinWith('b'), joinWith('absent', {}, aheadMs)]
      for (const key of crowdedKeys) maps[0]!.set(key, 1)
      cluster.advanceBy(5000)
      cluster.network.partition(['absent'])
      for (const key of crowdedKeys) maps[0]!.delete(key)
      cluster.advanceBy(5000)
      cluster.crash('a')
      skipMinutes(53)
      cluster.advanceBy(minuteMs)
      cluster.network.heal()
      cluster.advanceBy(minuteMs)
      expect(maps.slice(1).map(contentOf)).toEqual([{}, {}])
    },
  )
})

test('a replica whose clock is a day ahead still gets a value with a TTL through a hash comparison', () => {
  const writer = joinWith('writer')
  const other = joinWith('other')
  const ahead = joinWith('ahead', {}, 24 * 60 * minuteMs)
  cluster.network.partition(['ahead'])
  writer.set('session', 1, { ttlMs: 10 * minuteMs })
  cluster.advanceBy(1000)
  cluster.crash('writer')
  cluster.network.heal()
  cluster.advanceBy(minuteMs)
  expect([other, ahead].map(contentOf)).toEqual([{ session: 1 }, { session: 1 }])
})

test("a write made right after the clock jumps back by hours isn't purged as an old tombstone", () => {
  const maps = [joinWith('a'), joinWith('b')]
  cluster.time('a').step(120 * minuteMs)
  cluster.advanceBy(10_000)
  cluster.time('a').step(-120 * minuteMs)
  const session = 'x'.repeat(5000)
  maps[0]!.set('session', session, { ttlMs: 10 * minuteMs })
  cluster.advanceBy(10_000)
  expect(maps.map((map) => map.get('session') === session)).toEqual([true, true])
})
