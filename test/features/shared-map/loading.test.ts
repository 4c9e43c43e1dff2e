import { z } from 'zod'
import { createMessages } from '../../../src/features/messages/index.js'
import { createPresence } from '../../../src/features/presence/index.js'
import { createSharedMap } from '../../../src/features/shared-map/index.js'
import { LifecycleError } from '../../../src/gossip/index.js'
import { SimulatedCluster } from '../../../src/tools/testing/index.js'
import { SimulatedDatabase } from '../storage/simulated-database.js'
import { MapDeployment } from './support.js'

/** Returns a deployment in which `b` and `c` are partway through copying the map from `a`. */
const startCopying = (): MapDeployment => {
  const deployment = new MapDeployment()
  const a = deployment.join('a', {}, { machine: 'a' })
  for (let i = 0; i < 300; i++) a.set(`key-${i}`, 'x'.repeat(1000))
  deployment.cluster.network.setLinks({ latencyMs: 5, bytesPerSecond: 100_000 })
  deployment.startAll(['b', 'c'], 1000)
  return deployment
}

describe('a map that is loading', () => {
  it("returns its own writes and deletions, but not an absent key's default", () => {
    const map = createSharedMap(new SimulatedCluster().prepare('a'), 'flags', { schema: z.number().default(0) })
    map.set('set', 1)
    map.delete('deleted')
    expect([map.get('set'), map.get('deleted')]).toEqual([1, 0])
    expect(() => map.get('other')).toThrow(LifecycleError)
    expect(() => map.keys()).toThrow(LifecycleError)
  })

  it('still returns a deletion from before start() after it', () => {
    const cluster = new SimulatedCluster()
    const map = createSharedMap(cluster.prepare('a', { seeds: ['nobody'] }), 'flags')
    map.delete('deleted')
    cluster.run('a')
    expect([map.isReady, map.get('deleted')]).toEqual([false, undefined])
  })

  it('says why it waits for a lost holder, and recovers once the copiers have restarted one at a time', () => {
    const deployment = startCopying()
    const { cluster } = deployment
    deployment.switchOff('a')
    cluster.advanceBy(15_000)
    expect(deployment.messagesOf('map-incomplete')).toEqual(
      Array(2).fill(expect.stringContaining('a:7000 became unreachable')),
    )
    for (const host of ['b', 'c']) {
      expect([deployment.on('b').isReady, deployment.on('c').isReady]).toEqual([false, false])
      cluster.leave(host)
      deployment.untilSync(() => !cluster.names.includes(host))
      deployment.start(host)
      cluster.advanceBy(5000)
    }
    expect([deployment.on('b').isReady, deployment.on('c').isReady]).toEqual([true, true])
  })

  it('reports that it may lack entries if the holder crashes', () => {
    const deployment = startCopying()
    deployment.crash('a')
    deployment.untilSync(() => deployment.on('b').isReady && deployment.on('c').isReady)
    expect(deployment.messagesOf('map-incomplete')).toContainEqual(
      expect.stringContaining('may lack entries, because a'),
    )
  })

  it('reports nothing if the holder leaves gracefully [slow]', async () => {
    const deployment = startCopying()
    await deployment.leave('a')
    deployment.untilSync(() => deployment.on('b').isReady && deployment.on('c').isReady)
    expect([deployment.on('b').entries().size, deployment.messagesOf('map-incomplete')]).toEqual([300, []])
  })
})

it('a process that adds a store waits for a source without one that is cut off during the copy', () => {
  const deployment = new MapDeployment()
  const { cluster } = deployment
  const a = deployment.join('a')
  for (let i = 0; i < 300; i++) a.set(`key-${i}`, 'x'.repeat(1000))
  cluster.network.setLinks({ latencyMs: 5, bytesPerSecond: 100_000 })
  const b = deployment.start('b', {
    store: new SimulatedDatabase(cluster.scheduler).storeFor('b', () => cluster.time('b')),
  })
  cluster.advanceBy(1000)
  cluster.network.partition(['b'])
  cluster.advanceBy(15_000)
  expect(b.isReady).toBe(false)
  cluster.network.heal()
  deployment.untilSync(() => b.isReady)
  expect(b.entries().size).toBe(300)
})

describe('a new map whose holder becomes unreachable before it responds', () => {
  const start = ({ hasStore = false, delaysReady = true } = {}): MapDeployment => {
    const deployment = new MapDeployment({ link: { latencyMs: 5 } })
    const { cluster } = deployment
    const database = new SimulatedDatabase(cluster.scheduler)
    const optionsOf = (host: string) => (hasStore ? { store: database.storeFor(host, () => cluster.time(host)) } : {})
    cluster.start('seed')
    deployment.join('a', optionsOf('a'), { seeds: ['seed'] }).set('beta', true)
    cluster.advanceBy(4000)
    cluster.network.partition(['a'])
    deployment.start('b', { ...optionsOf('b'), delaysReady }, { seeds: ['seed'] })
    cluster.advanceBy(20_000)
    return deployment
  }

  it('waits for the holder, and says why', () => {
    const deployment = start()
    expect(deployment.on('b').isReady).toBe(false)
    expect(deployment.messagesOf('map-incomplete')).toEqual([expect.stringContaining('a:7000 became unreachable')])
    deployment.cluster.network.heal()
    deployment.untilSync(() => deployment.on('b').isReady)
    expect(deployment.on('b').get('beta')).toBe(true)
  })

  it('stops waiting once the holder is known to have exited', () => {
    const deployment = start()
    deployment.crash('a')
    deployment.cluster.network.heal()
    deployment.cluster.advanceBy(5000)
    expect(deployment.on('b').isReady).toBe(true)
    expect(deployment.messagesOf('map-incomplete')).toContainEqual(expect.stringContaining('may lack entries'))
  })

  it("doesn't wait if delaysReady is false", () => expect(start({ delaysReady: false }).on('b').isReady).toBe(true))

  it("doesn't wait if they share a store", () => {
    const deployment = start({ hasStore: true })
    expect([deployment.on('b').get('beta'), deployment.messagesOf('map-incomplete')]).toEqual([true, []])
  })
})

describe('a new map whose only holder has already been declared failed', () => {
  /** Returns a node that has joined during the partition, and has yet to create the map. */
  const start = (seed = 1) => {
    const deployment = new MapDeployment({ seed, link: { latencyMs: 5 } })
    const { cluster } = deployment
    cluster.startMany(['w1', 'w2', 'w3'])
    deployment.join('a', {}, { seeds: ['w1'] }).set('beta', true)
    cluster.advanceBy(4000)
    cluster.network.partition(['a'])
    cluster.advanceBy(15_000)
    const gossip = cluster.start('b', { seeds: ['w1'] })
    const reports: string[] = []
    gossip.diagnostics$.subscribe(({ kind, message }) => kind === 'map-incomplete' && reports.push(message))
    cluster.advanceBy(20_000)
    return { deployment, gossip, reports }
  }

  it.each([1, 2, 3])('copies the map if the holder is reachable again (seed %i) [slow]', (seed) => {
    const { deployment, gossip, reports } = start(seed)
    deployment.cluster.network.heal()
    const map = createSharedMap(gossip, 'flags')
    deployment.untilSync(() => map.isReady)
    expect([map.get('beta'), reports]).toEqual([true, []])
  })

  it('reports that it may lack entries if the holder stays silent, and gets them once it returns', () => {
    const { deployment, gossip, reports } = start()
    const map = createSharedMap(gossip, 'flags')
    deployment.untilSync(() => map.isReady)
    expect(reports).toEqual([expect.stringContaining('may lack entries, because a:7000')])
    deployment.cluster.network.heal()
    deployment.untilSync(() => map.get('beta') === true)
  })

  it('reports nothing if the holder has exited', () => {
    const { deployment, gossip, reports } = start()
    deployment.crash('a')
    deployment.cluster.network.heal()
    const map = createSharedMap(gossip, 'flags')
    deployment.untilSync(() => map.isReady)
    expect(reports).toEqual([])
  })
})

describe('a new map beside a frozen peer', () => {
  const msUntilReady = (hasMap: boolean): number | undefined => {
    const cluster = new SimulatedCluster()
    const [a, , frozen] = cluster.startMany(['a', 'b', 'frozen'])
    if (hasMap) createSharedMap(frozen, 'flags')
    cluster.advanceBy(5000)
    cluster.pause('frozen')
    const map = createSharedMap(a, 'flags')
    return cluster.runUntil(() => map.isReady, 20_000)
  }

  it('stops waiting after a second', () => expect(msUntilReady(false)).toBeLessThan(1200))
  it('keeps waiting if the peer has the map', () => expect(msUntilReady(true)).toBeUndefined())
})

describe('messages for a node that is loading a map', () => {
  const start = (maxUnackedBytes?: number, senderOptions = {}) => {
    const cluster = new SimulatedCluster({ link: { latencyMs: 5 } })
    const [holder, other] = cluster.startMany(['holder', 'sender'])
    createSharedMap(holder, 'flags').set('beta', true)
    const sender = createMessages(other, senderOptions)
    cluster.advanceBy(4000)
    cluster.pause('holder')
    const gossip = cluster.prepare('new', { seeds: ['sender'] })
    const messages = createMessages(gossip, { maxUnackedBytes })
    const flags = createSharedMap(gossip, 'flags')
    const log: unknown[] = []
    messages.of$('order').subscribe(({ value }) => log.push([value, flags.get('beta')]))
    messages.gaps$.subscribe(({ count }) => log.push(`missed ${count}`))
    messages.answer('question', () => log.push(['request', flags.get('beta')]))
    cluster.run('new')
    cluster.advanceBy(500)
    const load = (): void => {
      cluster.advanceBy(500)
      expect(log).toEqual([])
      cluster.resume('holder')
      cluster.advanceBy(1000)
    }
    return { cluster, sender, log, load }
  }

  it('wait for the map, in order with requests', () => {
    const { sender, log, load } = start()
    sender.send('new:7000', 'order', 1)
    sender.request('new:7000', 'question', 0).subscribe()
    sender.send('new:7000', 'order', 2)
    load()
    expect(log).toEqual([1, 'request', 2].map((value) => [value, true]))
  })

  it('are reported as a gap if more than maxUnackedBytes are waiting', () => {
    const { sender, log, load } = start(4096)
    const value = 'x'.repeat(3000)
    for (let i = 0; i < 5; i++) sender.send('new:7000', 'order', value)
    load()
    expect(log).toEqual([[value, true], [value, true], 'missed 3'])
  })

  describe('and that the sender drops', () => {
    const large = 'x'.repeat(3000)
    const sendTwoBursts = () => {
      const { cluster, sender, log, load } = start(undefined, { maxUnackedBytes: 4096 })
      const lost: unknown[] = []
      sender.lost$.subscribe((message) => lost.push(message))
      for (const length of [4, 5]) {
        for (let i = 0; i < length; i++) sender.send('new:7000', 'order', large)
        cluster.advanceBy(300)
      }
      sender.send('new:7000', 'order', 'last')
      expect(lost).toHaveLength(5)
      return { cluster, log, load }
    }

    it('are reported as gaps in their place among the waiting messages', () => {
      const { log, load } = sendTwoBursts()
      load()
      const kept = [large, true]
      expect(log).toEqual([kept, kept, 'missed 2', kept, kept, 'missed 3', ['last', true]])
    })

    it('are still reported if the node stops first', () => {
      const { cluster, log } = sendTwoBursts()
      cluster.advanceBy(500)
      void cluster.gossip('new').stop()
      cluster.advanceBy(1000)
      expect(log).toEqual(['missed 2', 'missed 3', 'missed 5'])
    })
  })

  it('come before the gap for a sender that has restarted', () => {
    const { cluster, sender, log, load } = start()
    sender.send('new:7000', 'order', 1)
    cluster.advanceBy(100)
    cluster.restart('sender')
    cluster.advanceBy(3500)
    load()
    expect(log).toEqual([[1, true], 'missed undefined'])
  })

  it('are reported as a gap if the node stops first', () => {
    const { cluster, sender, log } = start()
    sender.send('new:7000', 'order', 1)
    cluster.advanceBy(500)
    void cluster.gossip('new').stop()
    cluster.advanceBy(1000)
    expect(log).toEqual(['missed 1'])
  })
})

describe('presence on a new node', () => {
  const start = (isTracking: boolean, graceMs = 0) => {
    const cluster = new SimulatedCluster({ link: { latencyMs: 5 } })
    for (const node of cluster.startMany(['a', 'b'])) {
      const presence = createPresence(node, { graceMs })
      if (isTracking) presence.track('lobby', `user of ${node.name}`, {})
    }
    cluster.advanceBy(4000)
    const join = () => {
      const gossip = cluster.prepare('new', { seeds: ['a'] })
      const presence = createPresence(gossip, { graceMs })
      expect(() => presence.list('lobby')).toThrow(LifecycleError)
      const sizes: number[] = []
      presence.changes$('lobby').subscribe(() => sizes.push(presence.list('lobby').size))
      cluster.run('new')
      expect(cluster.runUntil(() => gossip.status === 'ready', 1000, 1)).toBeDefined()
      const { size } = presence.list('lobby')
      expect(sizes).toEqual(Array(size).fill(size))
      return [...presence.list('lobby')].map(({ id }) => id)
    }
    return { cluster, join }
  }

  it('has every live user once the node is ready', () =>
    expect(start(true).join()).toEqual(['user of a:7000', 'user of b:7000']))

  it("doesn't delay readiness for a departed server's grace period", () => {
    const { cluster, join } = start(true, 30_000)
    cluster.leave('b')
    cluster.advanceBy(2000)
    expect(join()).toEqual(['user of a:7000'])
  })

  it("doesn't delay readiness for a frozen peer if nothing is tracked", () => {
    const { cluster, join } = start(false)
    cluster.pause('b')
    expect(join()).toEqual([])
  })
})
