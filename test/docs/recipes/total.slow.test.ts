import type { Gossip } from 'grapevine-rx'
import { firstValueFrom, interval, timer } from 'rxjs'
import { appsOf, pause, recipe, startReplicas } from './replicas.js'

interface Total {
  add(amount: number): void
  read(day?: string): number
}

interface Recipe {
  readonly createTotal: (gossip: Gossip, name: string) => Total
  readonly countOrders: (gossip: Gossip, consume: (onOrder: () => void) => { close(): Promise<void> }) => Total
}

const start = async (code = recipe('total.mts')) => {
  const replicas = await startReplicas(code, ({ createTotal }: Recipe, gossip) => createTotal(gossip, 'orders'))
  const addOnAll = () => appsOf(replicas).forEach((total) => total.add(1))
  const totalsAfter = async (ms: number, day?: string) => {
    await replicas.cluster.advanceByAsync(ms)
    return appsOf(replicas).map((total) => total.read(day))
  }
  return { replicas, cluster: replicas.cluster, addOnAll, totalsAfter }
}

test('daily total recipe: two deploys lose no increments, even if each replica increments just before leaving', async () => {
  const { replicas, addOnAll, totalsAfter } = await start()
  for (const prefix of ['second', 'third']) await replicas.deploy(prefix, undefined, addOnAll)
  expect(await totalsAfter(100)).toEqual([24, 24, 24])
})

test("daily total recipe: a deploy doesn't lose orders from a consumer that takes a second to close", async () => {
  const code = recipe('total.mts') + recipe('count-orders.mts').replace(/^import \{ createTotal .*/m, '')
  const consumers: { close(): Promise<void> }[] = []
  let orders = 0
  const replicas = await startReplicas(code, ({ countOrders }: Recipe, gossip, time) =>
    countOrders(gossip, (onOrder) => {
      const consuming = interval(20, time).subscribe(() => {
        orders += 1
        onOrder()
      })
      consumers.push({ close: () => firstValueFrom(timer(1000, time)).then(() => consuming.unsubscribe()) })
      return consumers.at(-1)!
    }),
  )
  await replicas.deploy('new')
  await replicas.cluster.settle(Promise.all(consumers.slice(3).map((consumer) => consumer.close())))
  await replicas.cluster.advanceByAsync(1000)
  expect(orders).toBeGreaterThan(1000)
  expect(appsOf(replicas).map((total) => total.read())).toEqual([orders, orders, orders])
})

test('daily total recipe: a process reports not-handed-over if it leaves while all its peers are hung', async () => {
  const { replicas, cluster } = await start()
  for (const host of ['b', 'c']) cluster.pause(host)
  replicas.on('a').add(1)
  await replicas.leave('a')
  expect(replicas.diagnosticsOf('not-handed-over')).toMatchObject([{ host: 'a' }])
})

test('daily total recipe: replicated increments survive a crash, even if the process restarts and increments right away', async () => {
  const { replicas, addOnAll, totalsAfter } = await start()
  addOnAll()
  addOnAll()
  expect(await totalsAfter(100)).toEqual([6, 6, 6])
  replicas.crash('a')
  replicas.start('a').add(1)
  expect(await totalsAfter(5000)).toEqual([7, 7, 7])
})

test('daily total recipe: a crash loses the increments that a replica made while it was partitioned', async () => {
  const { replicas, cluster, addOnAll, totalsAfter } = await start()
  addOnAll()
  await totalsAfter(100)
  cluster.network.partition(['a'])
  await totalsAfter(10_000)
  addOnAll()
  replicas.crash('a')
  expect(await totalsAfter(5000)).toEqual([5, 5])
})

test("daily total recipe: a pause doesn't lose any increments", async () => {
  const { replicas, addOnAll, totalsAfter } = await start()
  addOnAll()
  await pause(replicas, 'c', 20_000, () => replicas.on('a').add(10))
  addOnAll()
  expect(await totalsAfter(3000)).toEqual([16, 16, 16])
})

test('daily total recipe: each day starts at zero, and the keys of replaced processes expire', async () => {
  // Shorten the TTL, because simulating two days would take too long.
  const code = recipe('total.mts').replace('48 * 3_600_000', '60_000')
  const { replicas, cluster, addOnAll, totalsAfter } = await start(code)
  addOnAll()
  await replicas.deploy('new')
  expect(await totalsAfter(50_000)).toEqual([3, 3, 3])
  expect(await totalsAfter(0, '2026-01-02')).toEqual([0, 0, 0])
  expect(await totalsAfter(10_000)).toEqual([0, 0, 0])

  addOnAll()
  for (const host of cluster.names) cluster.time(host).step(86_400_000)
  expect(await totalsAfter(0)).toEqual([0, 0, 0])
})
