import type { Gossip } from 'grapevine-rx'
import { firstValueFrom, timer } from 'rxjs'
import { appsOf, pause, recipe, startReplicas } from './replicas.js'

interface Recipe {
  readonly createCache: (
    gossip: Gossip,
    name: string,
    readRecord: (key: string) => Promise<number>,
  ) => { get(key: string): Promise<number>; invalidate(key: string): void }
}

/**
 * Starts the replicas with a fake database that holds one price. A read takes 50 ms and returns the price as it was
 * when the read started.
 */
const start = async () => {
  const database = { price: 1, reads: 0, isDown: false }
  const replicas = await startReplicas(recipe('cache.mts'), ({ createCache }: Recipe, gossip, time) =>
    createCache(gossip, 'prices', async () => {
      const { price, isDown } = database
      database.reads += 1
      await firstValueFrom(timer(50, time))
      if (isDown) throw new Error('the database is down')
      return price
    }),
  )
  const { cluster } = replicas
  const raisePriceOn = (host: string) => {
    database.price += 1
    replicas.on(host).invalidate('tea')
  }
  const pricesAfter = async (ms: number) => {
    await cluster.advanceByAsync(ms)
    return cluster.settle(Promise.all(appsOf(replicas).map((cache) => cache.get('tea'))))
  }
  return { replicas, cluster, database, raisePriceOn, pricesAfter }
}

test('cache recipe: each replica queries the database once per record, and again after an invalidation', async () => {
  const { database, raisePriceOn, pricesAfter } = await start()
  await pricesAfter(0)
  expect([await pricesAfter(1000), database.reads]).toEqual([[1, 1, 1], 3])
  raisePriceOn('a')
  expect([await pricesAfter(100), database.reads]).toEqual([[2, 2, 2], 6])
})

test("cache recipe: a slow read that started before an invalidation isn't cached", async () => {
  const { replicas, cluster, raisePriceOn, pricesAfter } = await start()
  const slowRead = replicas.on('b').get('tea')
  await cluster.advanceByAsync(5)
  raisePriceOn('a')
  expect(await cluster.settle(slowRead)).toBe(1)
  expect(await pricesAfter(0)).toEqual([2, 2, 2])
})

test("cache recipe: a failed read isn't cached", async () => {
  const { database, pricesAfter } = await start()
  database.isDown = true
  await expect(pricesAfter(0)).rejects.toThrow('down')
  database.isDown = false
  expect(await pricesAfter(100)).toEqual([1, 1, 1])
})

test('cache recipe: during a deploy, invalidations reach starting replicas and get through from leaving ones', async () => {
  const { replicas, cluster, database, raisePriceOn, pricesAfter } = await start()
  for (const old of ['a', 'b', 'c']) {
    const firstRead = replicas.start(`after-${old}`).get('tea')
    raisePriceOn(old)
    await cluster.settle(firstRead)
    expect(new Set(await pricesAfter(100))).toEqual(new Set([database.price]))
    raisePriceOn(old)
    await replicas.leave(old)
    expect(new Set(await pricesAfter(0))).toEqual(new Set([database.price]))
  }
})

test('cache recipe: a paused replica drops its stale entry when it resumes', async () => {
  const { replicas, raisePriceOn, pricesAfter } = await start()
  await pricesAfter(0)
  await pause(replicas, 'c', 15_000, () => raisePriceOn('a'))
  expect(await pricesAfter(1000)).toEqual([2, 2, 2])
})

test('cache recipe: if an invalidation is lost in a crash, replicas evict the entry once the gap is reported', async () => {
  const { replicas, cluster, raisePriceOn, pricesAfter } = await start()
  await pricesAfter(0)
  cluster.network.partition(['a'])
  raisePriceOn('a')
  replicas.crash('a')
  expect(await pricesAfter(1000)).toEqual([1, 1])
  expect(await pricesAfter(35_000)).toEqual([2, 2])
})

test('cache recipe: a stale entry expires within a minute even without an invalidation', async () => {
  const { database, pricesAfter } = await start()
  await pricesAfter(0)
  database.price = 2
  expect(await pricesAfter(50_000)).toEqual([1, 1, 1])
  expect(await pricesAfter(5000)).toEqual([2, 2, 2])
})

test("cache recipe: a process doesn't serve stale entries after its node has stopped", async () => {
  const { replicas, cluster, raisePriceOn, pricesAfter } = await start()
  await pricesAfter(0)
  await cluster.settle(cluster.gossip('c').stop())
  raisePriceOn('a')
  expect(await cluster.settle(replicas.on('c').get('tea'))).toBe(2)
})
