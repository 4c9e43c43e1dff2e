import { createEntities } from 'grapevine-rx/entities'
import { memoryStore, SimulatedCluster } from 'grapevine-rx/testing'
import { z } from 'zod'
import { settingsOf } from '../../../src/features/entities/settings.js'

const options = { store: memoryStore(), initial: 0, commands: { add: () => ({}) } }

test('the options have defaults', () => {
  expect(settingsOf(options)).toMatchObject({ idleMs: 300_000, timeoutMs: 30_000, showStates: false })
})

test('entities that are created before the start delay readiness, unless they opt out or close', async () => {
  const cluster = new SimulatedCluster()
  const gossip = cluster.prepare('a')
  createEntities(gossip, 'needed', options)
  createEntities(gossip, 'optional', { ...options, delaysReady: false })
  const closing = createEntities(gossip, 'closed', options).close()
  expect(gossip.statusDetails.waitsFor).toEqual(['the entities needed', 'the entities closed'])
  await cluster.settle(closing)
  cluster.run('a')
  await cluster.settle(gossip.ready())
  expect(gossip.status).toBe('ready')
})

test('the issues that only the schema of the owner finds reach the caller', async () => {
  const cluster = new SimulatedCluster()
  const add = z.object({ by: z.number() }).refine(jest.fn().mockReturnValueOnce(true), { path: ['by'], message: 'no' })
  const counters = createEntities(cluster.start('a'), 'counter', { ...options, store: memoryStore(), schema: { add } })
  await expect(cluster.settle(counters.dispatch('x', 'add', { by: 1 }))).rejects.toMatchObject({
    code: 'INVALID_INPUT',
    issues: [{ path: ['by'], message: 'no' }],
  })
})
