import type { Gossip } from 'grapevine-rx'
import { appsOf, pause, recipe, startReplicas } from './replicas.js'

interface Recipe {
  readonly createBreaker: (gossip: Gossip) => (service: string, call: () => Promise<string>) => Promise<string>
}

const start = async () => {
  const replicas = await startReplicas(recipe('breaker.mts'), ({ createBreaker }: Recipe, gossip) => {
    const call = createBreaker(gossip)
    return {
      fail: () => expect(call('catalog', () => Promise.reject(new Error('down')))).rejects.toThrow('down'),
      state: (service = 'catalog') => call(service, () => Promise.resolve('closed')).catch(() => 'open'),
    }
  })
  const states = async () => (await Promise.all(appsOf(replicas).map(({ state }) => state()))).join()
  const { cluster } = replicas
  const startMs = cluster.now()
  const advanceTo = (ms: number) => cluster.advanceByAsync(startMs + ms - cluster.now())
  return { replicas, cluster, states, advanceTo }
}

test('the breaker stays open for 30 s while every replica is replaced, and new replicas see it once ready', async () => {
  const { replicas, states, advanceTo } = await start()
  await replicas.on('a').fail()
  for (const old of ['a', 'b', 'c']) {
    const { state } = replicas.start(`after-${old}`)
    await replicas.ready(`after-${old}`)
    expect([await state(), await state('billing')]).toEqual(['open', 'closed'])
    await replicas.leave(old)
  }
  await advanceTo(29_900)
  expect(await states()).toBe('open,open,open')
  await advanceTo(30_100)
  expect(await states()).toBe('closed,closed,closed')
})

test('the breaker stays open for 30 s even if the replica that opened it crashes', async () => {
  const { replicas, states, advanceTo } = await start()
  await replicas.on('a').fail()
  await advanceTo(100)
  replicas.crash('a')
  await advanceTo(29_900)
  expect(await states()).toBe('open,open')
  await advanceTo(30_100)
  expect(await states()).toBe('closed,closed')
})

test('a replica that was paused when the breaker opened closes it within 30 s of resuming', async () => {
  const { replicas, states, advanceTo } = await start()
  await pause(replicas, 'c', 10_000, replicas.on('a').fail)
  await advanceTo(11_000)
  expect(await states()).toBe('open,open,open')
  await advanceTo(30_100)
  expect(await states()).toMatch(/^closed,closed,/)
  await advanceTo(40_100)
  expect(await states()).toBe('closed,closed,closed')
})
