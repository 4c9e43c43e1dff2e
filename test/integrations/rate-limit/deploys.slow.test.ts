import { createRateLimitStore } from 'grapevine-rx/rate-limit'
import { SimulatedCluster } from 'grapevine-rx/testing'
import { SimulatedDeployment } from '../../support/simulated-deployment.js'
import { LimitedCluster, limiters } from './limited-cluster.js'

describe('between regions', () => {
  const latencyMs = 300
  const keys = Array.from({ length: 40 }, (_, i) => `client-${i}`)
  const ten = { limit: 10, windowMs: 600_000 }

  test('requests do not wait for the handshakes of a new process', async () => {
    // This is enough for a failover and a retry. The handshakes would take five more round trips.
    const timeoutMs = 8 * 2 * latencyMs
    const deployment = new SimulatedDeployment(({ gossip }) => limiters.express(gossip, { ...ten, timeoutMs }), {
      link: { latencyMs },
      createsAppFirst: true,
    })
    for (const host of 'abc') deployment.start(host)
    await deployment.cluster.advanceByAsync(15_000)
    deployment.start('d')
    for (let round = 0; round < 30; round++) {
      for (const key of keys) void deployment.on('a')(key)
      await deployment.cluster.advanceByAsync(500)
    }
    expect(deployment.cluster.gossip('d').status).toBe('ready')
    expect(deployment.messagesOf('rate-limit-local')).toEqual([])
  })

  test('an owner reports nothing if a process leaves while the idle connection to the backup reopens', async () => {
    const limited = new LimitedCluster('express', { ...ten, timeoutMs: 12_000 }, latencyMs)
    await limited.cluster.advanceByAsync(90_000)
    for (const key of keys) await limited.send('a', key)
    await limited.cluster.advanceByAsync(1800)
    await limited.leave('c')
    for (const key of keys) await limited.send('b', key)
    await limited.cluster.advanceByAsync(10_000)
    expect(limited.reports).toEqual([])
    expect(limited.requests.slice(keys.length).map(({ hits }) => hits)).toEqual(keys.map(() => 2))
  })
})

test('a store that closes before the start does not keep its node unready', async () => {
  const cluster = new SimulatedCluster()
  const gossip = cluster.prepare('a')
  await cluster.settle(createRateLimitStore(gossip, 'api').close())
  cluster.run('a')
  await cluster.settle(gossip.ready())
  expect(gossip.status).toBe('ready')
})
