import { createRateLimitStore } from 'grapevine-rx/rate-limit'
import { SimulatedCluster } from 'grapevine-rx/testing'
import { NEVER } from 'rxjs'
import { SimulatedDeployment } from '../../support/simulated-deployment.js'
import { LimitedCluster, limiters } from './limited-cluster.js'
import { slotOf } from './scripted-peers.js'

describe('with cross-region latency,', () => {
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
    // After 15 s, the processes are ready and their idle connections are still open.
    await deployment.cluster.advanceByAsync(15_000)
    return { deployment, sendFor }
  }

  test("requests don't wait for a new process's handshakes", async () => {
    // The timeout allows for a claim and a retry, but not for the handshakes, which would take five more round trips.
    const { deployment, sendFor } = await setUp('abc', 8 * roundTripMs)
    deployment.start('d')
    await sendFor(15_000)
    expect(deployment.cluster.gossip('d').status).toBe('ready')
    expect(deployment.messagesOf('rate-limit-local')).toEqual([])
  })

  test("requests don't wait for new connections while two processes leave", async () => {
    // The timeout allows for two claims, but only if their RPCs fit on the multiplexed connections.
    const { deployment, sendFor } = await setUp('abcd', 9 * roundTripMs)
    await sendFor(1000)
    deployment.cluster.leave('d')
    await sendFor(500)
    deployment.cluster.leave('c')
    await sendFor(15_000)
    expect(deployment.messagesOf('rate-limit-local')).toEqual([])
    expect(deployment.cluster.names).toEqual(['a', 'b'])
  })

  test("an owner doesn't warn if a process leaves while the idle connection to the backup is reopening", async () => {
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

describe('when nine processes start simultaneously,', () => {
  const seeds = Array.from({ length: 20 }, (_, i) => i + 1)
  const clients = Array.from({ length: 30 }, (_, i) => `client-${i}`)

  /** Scales from three processes to twelve. Each new process counts one hit per client as soon as it's ready. */
  const scaleUp = async (seed: number) => {
    const deployment = new SimulatedDeployment(
      ({ gossip }) => limiters.express(gossip, { limit: 10, windowMs: 600_000 }),
      { seed, createsAppFirst: true, link: { latencyMs: 1, jitterMs: 3 } },
    )
    const { cluster } = deployment
    const startAndHit = async (host: string) => {
      const limiter = deployment.start(host)
      await cluster.gossip(host).ready()
      return Promise.all(clients.map(limiter))
    }
    for (const host of 'abc') deployment.start(host)
    await cluster.advanceByAsync(3000)
    const answers = await cluster.settle(Promise.all(Array.from('defghijkl', startAndHit)))
    return {
      warnings: deployment.messagesOf('rate-limit-local'),
      counts: clients.map((_, i) => new Set(answers.map((ofHost) => ofHost[i]?.hits))),
    }
  }

  test.each(seeds)('the counts stay exact (seed %d)', async (seed) => {
    expect(await scaleUp(seed)).toEqual({
      warnings: [],
      counts: clients.map(() => new Set([1, 2, 3, 4, 5, 6, 7, 8, 9])),
    })
  })
})

test("a store closed before start() doesn't block its node's readiness", async () => {
  const cluster = new SimulatedCluster()
  const gossip = cluster.prepare('a')
  await cluster.settle(createRateLimitStore(gossip, 'api').close())
  cluster.run('a')
  await cluster.settle(gossip.ready())
  expect(gossip.status).toBe('ready')
})

test("a store doesn't block readiness if its node can't catch up with a live peer", async () => {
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

test('a store created after start() keeps the counts if the only old process leaves right after ready()', async () => {
  const cluster = new SimulatedCluster({ link: { latencyMs: 25 } })
  const oldStore = createRateLimitStore(cluster.start('a'), 'api')
  await cluster.settle(oldStore.ready())
  await cluster.settle(oldStore.increment('client'))
  await cluster.settle(cluster.start('b').ready())
  const newStore = createRateLimitStore(cluster.gossip('b'), 'api')
  await cluster.settle(newStore.ready())
  await cluster.settle(cluster.gossip('a').leave())
  expect(await cluster.settle(newStore.increment('client'))).toMatchObject({ totalHits: 2 })
})

describe('counter placement', () => {
  const clients = Array.from({ length: 30 }, (_, i) => `client-${i}`)
  const setUp = () => {
    const deployment = new SimulatedDeployment(
      ({ gossip }) => limiters.express(gossip, { limit: 10, windowMs: 600_000 }),
      { createsAppFirst: true, link: { latencyMs: 1 } },
    )
    /** Sends one hit per client to `host`, and returns the distinct counts. */
    const hitAll = async (host: string): Promise<number[]> => {
      const answers = await deployment.cluster.settle(Promise.all(clients.map(deployment.on(host))))
      return [...new Set(answers.map(({ hits }) => hits))]
    }
    return { deployment, cluster: deployment.cluster, hitAll }
  }

  test('keeps all counts when a zone fails', async () => {
    const { deployment, cluster, hitAll } = setUp()
    for (const host of 'abc') deployment.start(host, undefined, { options: { zone: host === 'a' ? 'east' : 'west' } })
    await cluster.advanceByAsync(5000)
    await hitAll('a')
    await cluster.advanceByAsync(200)
    for (const host of 'bc') deployment.crash(host)
    await cluster.advanceByAsync(15_000)
    expect(await hitAll('a')).toEqual([2])
  })

  test('falls back to an unready process if the last ready one drains, and to a draining one if no other is left', async () => {
    const { deployment, cluster, hitAll } = setUp()
    deployment.start('a')
    cluster.prepare('b').delayReady('the application', NEVER)
    deployment.create('b')
    cluster.run('b')
    await cluster.advanceByAsync(5000)
    await hitAll('a')
    await cluster.settle(cluster.gossip('a').drain())
    await hitAll('b')
    // Pausing `a` would cause a warning if it still owned any counters.
    cluster.pause('a')
    expect(await hitAll('b')).toEqual([3])
    cluster.resume('a')
    await deployment.leave('a')
    await cluster.settle(cluster.gossip('b').drain())
    expect([await hitAll('b'), deployment.messagesOf('rate-limit-local')]).toEqual([[4], []])
  })

  test("moves counters to a new process before it's ready, even if the transfer outlasts timeoutMs", async () => {
    const { deployment, cluster, hitAll } = setUp()
    deployment.startAll('a', 5000)
    await deployment.ready('a')
    await hitAll('a')
    for (let i = 0; i < 10_000; i++) void deployment.on('a')(`flood ${i}`)
    cluster.network.setLink('a', 'b', { latencyMs: 150 })
    deployment.start('b')
    await deployment.ready('b')
    expect([await hitAll('b'), deployment.messagesOf('rate-limit-local')]).toEqual([[2], []])
  })

  test('keeps counts exact if a flood of keys makes a handover outlast timeoutMs', async () => {
    const { deployment, cluster, hitAll } = setUp()
    deployment.startAll('a', 5000)
    await deployment.ready('a')
    await hitAll('a')
    for (let i = 0; i < 20_000; i++) void deployment.on('a')(`flood ${i}`)
    cluster.network.setLink('a', 'b', { latencyMs: 40 })
    cluster.network.setLink('b', 'a', { latencyMs: 40 })
    deployment.start('b')
    await deployment.ready('b')
    const left = cluster.gossip('a').leave()
    expect(await hitAll('b')).toEqual([2])
    await cluster.settle(left)
    expect([await hitAll('b'), deployment.messagesOf('rate-limit-local')]).toEqual([[3], []])
  })

  test('stops warning about crashed processes once a new one has joined', async () => {
    const { deployment, cluster, hitAll } = setUp()
    deployment.startAll('abc', 5000)
    for (const host of 'bc') deployment.crash(host)
    await cluster.advanceByAsync(15_000)
    deployment.start('d')
    await deployment.ready('d')
    expect([await hitAll('a'), deployment.messagesOf('rate-limit-local')]).toEqual([[1], []])
  })

  test("doesn't let a new process count until it has its peers' registrations", async () => {
    const { deployment, cluster, hitAll } = setUp()
    const gossip = cluster.start('a')
    for (let i = 0; i < 400; i++) gossip.set(`key-${i}`, 'x'.repeat(1000))
    await cluster.advanceByAsync(30_000)
    deployment.create('a')
    await cluster.advanceByAsync(5000)
    await hitAll('a')
    cluster.network.setLink('a', 'b', { latencyMs: 20 })
    cluster.start('b')
    deployment.create('b')
    expect(await hitAll('b')).toEqual([2])
  })
})

test('keeps a client blocked after a flood of other keys, even if a deploy then moves every counter', async () => {
  const limited = new LimitedCluster('express', { limit: 5, windowMs: 3_600_000 }, 1)
  const neighbors = Array.from({ length: 20_000 }, (_, i) => `u${i}`).filter((key) => slotOf(key) === slotOf('ben'))
  for (const key of neighbors) await limited.send('a', key)
  await limited.send('abc'.repeat(5), 'ben', 500)
  for (let i = 0; i <= 10_000; i++) void limited.on('a')(`flood ${i}`)
  await limited.deploy('new')
  expect(limited.allowed.filter(({ key }) => key === 'ben')).toHaveLength(5)
  expect([await limited.cluster.settle(limited.latest('ben')), limited.reports]).toMatchObject([{ hits: 16 }, []])
})
