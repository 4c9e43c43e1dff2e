import { createRateLimitStore } from 'grapevine-rx/rate-limit'
import { SimulatedCluster } from 'grapevine-rx/testing'
import { SimulatedDeployment } from '../../support/simulated-deployment.js'
import { LimitedCluster, limiters } from './limited-cluster.js'

describe('between regions', () => {
  const latencyMs = 300
  const roundTripMs = 2 * latencyMs
  const keys = Array.from({ length: 40 }, (_, i) => `client-${i}`)
  const ten = { limit: 10, windowMs: 600_000 }

  const setUp = async (hosts: string, timeoutMs: number) => {
    const deployment = new SimulatedDeployment(({ gossip }) => limiters.express(gossip, { ...ten, timeoutMs }), {
      link: { latencyMs },
      createsAppFirst: true,
    })
    const sendFor = async (durationMs: number): Promise<void> => {
      for (let elapsedMs = 0; elapsedMs < durationMs; elapsedMs += 500) {
        for (const key of keys) void deployment.on('a')(key)
        await deployment.cluster.advanceByAsync(500)
      }
    }
    for (const host of hosts) deployment.start(host)
    // By now the processes are ready, and the idle connections are still open.
    await deployment.cluster.advanceByAsync(15_000)
    return { deployment, sendFor }
  }

  test('requests do not wait for the handshakes of a new process', async () => {
    // The timeout is enough for a claim and a retry. The handshakes would take five more round trips.
    const { deployment, sendFor } = await setUp('abc', 8 * roundTripMs)
    deployment.start('d')
    await sendFor(15_000)
    expect(deployment.cluster.gossip('d').status).toBe('ready')
    expect(deployment.messagesOf('rate-limit-local')).toEqual([])
  })

  test('requests do not wait for new connections while two processes leave', async () => {
    // The timeout is enough for two claims, but only if their RPCs fit into the multiplexed connections.
    const { deployment, sendFor } = await setUp('abcd', 9 * roundTripMs)
    await sendFor(1000)
    deployment.cluster.leave('d')
    await sendFor(500)
    deployment.cluster.leave('c')
    await sendFor(15_000)
    expect(deployment.messagesOf('rate-limit-local')).toEqual([])
    expect(deployment.cluster.names).toEqual(['a', 'b'])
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

test('a store delays readiness by at most 10 s if the node cannot catch up with a live peer', async () => {
  const options = { limit: 10, windowMs: 600_000 }
  const deployment = new SimulatedDeployment(({ gossip }) => limiters.express(gossip, options), {
    createsAppFirst: true,
  })
  const { cluster } = deployment
  const maxKeysPerPeer = 100
  for (const host of 'abc') deployment.start(host)
  for (let i = 0; i < 3 * maxKeysPerPeer; i++) cluster.gossip('c').set(`key-${i}`, i)
  await cluster.advanceByAsync(5000)
  const limiter = deployment.start('d', undefined, { options: { limits: { maxKeysPerPeer } } })
  await cluster.advanceByAsync(10_000)
  expect(cluster.gossip('d').status).toBe('ready')
  expect(await cluster.settle(limiter('client'))).toMatchObject({ isAllowed: true })
})
