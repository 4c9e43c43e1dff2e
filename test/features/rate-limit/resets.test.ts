import { createRateLimitStore } from 'grapevine-rx/rate-limit'
import { SimulatedDeployment } from '../../support/simulated-deployment.js'
import { silence, startWithPeers } from './scripted-peers.js'

const users = Array.from({ length: 20 }, (_, i) => `user-${i}`)

/**
 * Starts three processes. Each user gets two hits: one that has reached the backup, and one that only the owner has.
 */
const start = async () => {
  const fleet = new SimulatedDeployment(({ gossip }) => createRateLimitStore(gossip, 'logins'))
  const { cluster } = fleet
  fleet.startAll('abc', 3000)
  /** Sends one more hit per user to `host`, and returns the distinct counts. */
  const hit = async (host: string): Promise<number[]> => {
    const infos = await cluster.settle(Promise.all(users.map((user) => fleet.on(host).increment(user))))
    return [...new Set(infos.map(({ totalHits }) => totalHits))]
  }
  const reset = (host = 'b') => cluster.settle(Promise.all(users.map((user) => fleet.on(host).resetKey(user))), 1010)
  await hit('b')
  await cluster.advanceByAsync(500)
  await hit('b')
  return { fleet, cluster, hit, reset }
}

test.each([0, 15_000])('a reset takes effect even if the owner stays hung for another %i ms [slow]', async (hangMs) => {
  const { cluster, hit, reset } = await start()
  cluster.pause('c')
  await hit('b')
  await reset()
  await cluster.advanceByAsync(hangMs)
  cluster.resume('c')
  await cluster.advanceByAsync(5000)
  expect([await hit('a'), await hit('b')]).toEqual([[1], [2]])
})

test('a second reset takes effect even if every process that knows of the first one hangs [slow]', async () => {
  const { cluster, hit, reset } = await start()
  await reset('c')
  await hit('c')
  await cluster.advanceByAsync(500)
  for (const host of 'ac') cluster.pause(host)
  await reset()
  await cluster.advanceByAsync(15_000)
  for (const host of 'ac') cluster.resume(host)
  await cluster.advanceByAsync(5000)
  expect(await hit('a')).toEqual([1])
})

test('a reset takes effect even if the owner crashes before telling its backup', async () => {
  const { cluster, hit, reset } = await start()
  await reset()
  cluster.crash('c')
  await cluster.advanceByAsync(5000)
  expect(await hit('a')).toEqual([1])
})

test('a process that leaves during a deploy delivers its pending resets when the owner resumes [slow]', async () => {
  const { fleet, cluster, hit, reset } = await start()
  cluster.pause('c')
  await hit('b')
  await reset()
  fleet.start('d')
  const left = cluster.gossip('b').leave()
  await cluster.advanceByAsync(500)
  cluster.resume('c')
  await cluster.settle(left)
  await cluster.advanceByAsync(3000)
  expect(await hit('d')).toEqual([1])
})

test('a process retries a reset until the owner confirms it, and counts from zero in the meantime', async () => {
  const { cluster, store, p, remote, hit } = await startWithPeers()
  await hit(remote)
  p.update.mockImplementationOnce(silence)
  await cluster.settle(store.resetKey(remote))
  await cluster.advanceByAsync(100)
  p.update.mockReturnValueOnce(['later'])
  expect([await hit(remote), await hit(remote)]).toEqual([1, 2])
  await cluster.advanceByAsync(2000)
  const kinds = p.update.mock.calls.flat(2).map(({ command }) => command.kind)
  expect(kinds).toEqual(['increment', 'reset', 'read', 'reset', 'reset'])
})

test('resetKey rejects with OVERLOADED while 20,000 other resets are waiting for their owner [slow]', async () => {
  const { cluster, store, p, own, remote, hit } = await startWithPeers()
  p.update.mockImplementation(silence)
  await hit(remote)
  await hit(own)
  for (let i = 0; i < 45_000; i++) void store.resetKey(String(i))
  await expect(cluster.settle(store.resetKey(remote))).rejects.toMatchObject({ code: 'OVERLOADED' })
})
