import { ConfigError, createGossip } from 'grapevine-rx'
import { createJobs } from 'grapevine-rx/jobs'
import { storeSeeds } from 'grapevine-rx/storage'
import { memoryStore } from 'grapevine-rx/testing'
import { timer } from 'rxjs'
import { seedsFormat, seedsType } from '../../../src/features/storage/seed-row.js'
import { goldenExamples } from '../../compatibility/formats/golden.js'
import { hostsOf, SeededCluster } from './seeded-cluster.js'
import { type Fate, refusingEveryTenthCall } from './simulated-database.js'

test.each<Fate | undefined>([undefined, 'reply lost', 'resent', 'not durable'])(
  'nodes that start concurrently form one cluster (fault injected into the first save: %s)',
  async (fate) => {
    const shop = new SeededCluster()
    const fates = [fate]
    shop.database.fateOf = ({ method, type }) => (method === 'save' && type === seedsType ? fates.pop() : undefined)
    await shop.joinAll(['a', 'b', 'c'], 4000)
    await shop.expectOneCluster()
    expect(shop.founders).toHaveLength(1)
  },
)

test('a node bootstraps immediately if the store is empty, if it restarts as the sole member, or if all members have left', async () => {
  const shop = new SeededCluster()
  await shop.cluster.settle(shop.start('a').namespace('test').membersKnown$, 100)
  shop.cluster.crash('a')
  await shop.joinAll(['a'], 100)
  await shop.form(['b', 'c'])
  await shop.leaveAll(['a', 'b', 'c'])
  await shop.joinAll(['d'], 100)
  expect(shop.diagnostics).toEqual([])
})

test("the last listed member doesn't leave until a remaining peer has added itself to the seed list", async () => {
  const shop = await new SeededCluster().form(['a'])
  await shop.joinAll(['b'])
  await shop.cluster.advanceByAsync(100)
  expect(shop.listedHosts).toEqual(['a'])
  await shop.leaveAll(['a'])
  expect(shop.listedHosts).toEqual(['b'])
})

describe('the seed list is empty after all nodes leave gracefully', () => {
  test.each([0, 20, 200])('when they leave %i ms apart and the network latency is 80 ms', async (gapMs) => {
    const shop = await new SeededCluster(1, 80).form(['a', 'b'])
    shop.on('a').delayLeave('state', timer(300, shop.cluster.scheduler), { isHandover: true })
    shop.cluster.leave('a')
    await shop.cluster.advanceByAsync(gapMs)
    await shop.leaveAll(['a', 'b'])
    expect(shop.listedHosts).toEqual([])
  })

  test('even if the database rejects a call', async () => {
    const shop = await new SeededCluster().form(['a'])
    const fates: Fate[] = ['refused']
    shop.database.fateOf = () => fates.pop()
    await shop.leaveAll(['a'])
    expect(shop.listedHosts).toEqual([])
  })

  test('even if a node leaves before learning that it was elected to bootstrap', async () => {
    const shop = new SeededCluster()
    shop.database.fateOf = () => ({ requestMs: 1, replyMs: 100 })
    shop.start('a')
    await shop.until(() => shop.database.rowOf(seedsType, 'simulation') !== undefined)
    await shop.leaveAll(['a'])
    expect([shop.founders, shop.listedHosts]).toEqual([[], []])
  })
})

describe("a node joins members that don't accept inbound connections", () => {
  test('after they next poll the store', async () => {
    const shop = await new SeededCluster().form(['closed'])
    shop.cluster.network.blockInbound('closed')
    await shop.joinAll(['a'], 6000)
    expect(shop.founders).toEqual(['closed'])
  })

  test.each(['drop', 'reject'] as const)(
    'because of a firewall "%s" rule, and receives their large values [slow]',
    async (how) => {
      const shop = await new SeededCluster(1, 80).form(['closed'])
      const keys = hostsOf('key', 20)
      for (const key of keys) shop.on('closed').set(key, 'x'.repeat(8000))
      shop.cluster.network.blockInbound('closed', how)
      await shop.joinAll(['a'], 12_000)
      expect(keys.filter((key) => shop.on('a').value('closed:7000', key) === undefined)).toEqual([])
      expect(shop.founders).toEqual(['closed'])
    },
  )

  test('over real sockets [slow]', async () => {
    const options = { cluster: 'shop', seeds: storeSeeds(memoryStore()) }
    const closed = createGossip({ ...options, advertise: '127.0.0.1:1' })
    const joining = createGossip(options)
    try {
      for (const node of [closed, joining]) await Promise.all([node.start(), node.ready()])
      expect([...joining.peers.keys()]).toEqual([closed.name])
    } finally {
      await Promise.all([closed.stop(), joining.stop()])
    }
  })

  test("through a member that isn't on the seed list, if the node's own port is blocked too [slow]", async () => {
    const shop = await new SeededCluster().form(hostsOf('a', 6))
    for (const host of [...shop.listedHosts, 'late']) shop.cluster.network.blockInbound(host)
    await shop.joinAll(['late'], 35_000)
    expect(shop.founders).toHaveLength(1)
  })
})

test("a killed node's seed entry expires even if its successors each live only 12 s and every tenth call fails", async () => {
  const shop = await new SeededCluster().form(['old'])
  shop.crash('old')
  shop.database.fateOf = refusingEveryTenthCall()
  for (const host of ['first', 'second']) {
    shop.start(host)
    await shop.cluster.advanceByAsync(12_000)
    shop.crash(host)
  }
  expect(shop.founders).toEqual(['old', 'second'])
})

test('with 40 nodes waiting to join, the seed list is capped at 32 entries and no entry expires early [slow]', async () => {
  const shop = await new SeededCluster().form(['old'])
  shop.crash('old')
  for (const host of hostsOf('new', 40)) shop.start(host)
  await shop.cluster.advanceByAsync(14_900)
  expect([shop.founders, shop.listedHosts.length]).toEqual([['old'], 32])
  expect(await shop.cluster.runUntilAsync(() => shop.founders.length === 2, 5000, 100)).toBeDefined()
})

describe("a node that's cut off from the members doesn't bootstrap", () => {
  const setUp = async () => {
    const shop = await new SeededCluster().form(['a'])
    shop.start('blocked')
    shop.cluster.network.partition(['blocked'])
    await shop.cluster.advanceByAsync(100)
    return shop
  }

  test('while a member keeps renewing its seed entry, and reports why', async () => {
    const shop = await setUp()
    await shop.cluster.advanceByAsync(46_000)
    expect([shop.founders, shop.messagesOf('not-joined')]).toEqual([['a'], [expect.stringContaining('firewalls')]])
  })

  test("if each of the member's store calls waits 2 s for a connection", async () => {
    const { cluster, database, founders } = await setUp()
    database.fateOf = ({ host }) => (host === 'a' ? { requestMs: 2000, replyMs: 1 } : undefined)
    await cluster.advanceByAsync(30_000)
    expect(founders).toEqual(['a'])
  })

  test.each(['is down', 'takes no writes', 'is down while the node is paused'])(
    'if the database %s, and the member reconnects last',
    async (fault) => {
      const { cluster, database, founders } = await setUp()
      database.fateOf = ({ method }) => (fault === 'takes no writes' && method === 'load' ? undefined : 'refused')
      if (fault.endsWith('paused')) cluster.pause('blocked')
      await cluster.advanceByAsync(14_000)
      database.fateOf = ({ host }) => (host === 'a' ? 'refused' : undefined)
      if (fault.endsWith('paused')) cluster.resume('blocked')
      await cluster.advanceByAsync(4000)
      database.fateOf = () => undefined
      await cluster.advanceByAsync(16_000)
      expect(founders).toEqual(['a'])
    },
  )
})

test('a new process runs a job within 20 s after all machines are lost', async () => {
  const shop = await new SeededCluster().form(['old'])
  shop.cluster.switchOff('machine-old')
  const jobs = createJobs(shop.start('new'), { store: shop.database.storeFor('new', () => shop.cluster.time('new')) })
  const work = jest.fn()
  await shop.cluster.settle(jobs.once('import', work), 20_000)
  expect(work).toHaveBeenCalledTimes(1)
})

test('an observer finds the cluster without adding itself to the seed list', async () => {
  const shop = await new SeededCluster().form(['a'])
  const observer = shop.start('tool', { observer: true })
  await shop.cluster.advanceByAsync(3000)
  expect([[...observer.peers.keys()], shop.listedHosts]).toEqual([['a:7000'], ['a']])
})

test('address-unreachable is reported when two machines advertise the same address', async () => {
  const shop = new SeededCluster()
  for (const host of ['a', 'b']) shop.start(host, { advertise: '127.0.0.1' })
  await shop.cluster.advanceByAsync(6000)
  expect(shop.messagesOf('address-unreachable')).toContainEqual(expect.stringContaining('also lists 127.0.0.1:7000'))
})

test('a node with a different cluster name stops with a ConfigError without writing a seed list', async () => {
  const shop = await new SeededCluster().form(['a'])
  const staging = shop.start('b', { cluster: 'staging' })
  await shop.cluster.advanceByAsync(100)
  expect(staging.statusDetails).toMatchObject({ status: 'stopped', reason: expect.any(ConfigError) as Error })
  expect(shop.database.rowOf(seedsType, 'staging')).toBeUndefined()
})

test('a constraint violation on the seed row stops a joining node, but not an existing member', async () => {
  const shop = await new SeededCluster().form(['a'])
  shop.database.fateOf = ({ method }) => (method === 'save' ? 'violates a constraint' : undefined)
  await shop.cluster.advanceByAsync(6000)
  expect(shop.on('a').status).toBe('ready')
  shop.cluster.crash('a')
  const restarted = shop.start('a')
  await shop.cluster.advanceByAsync(100)
  expect(restarted.statusDetails).toMatchObject({
    status: 'stopped',
    reason: { message: expect.stringContaining('violates a constraint') as string },
  })
})

test('a node reads the golden seed row, and writes entries in the same format', async () => {
  const shop = new SeededCluster()
  const golden = goldenExamples(seedsFormat)['a member and a waiting process'] as { entries: object[] }
  shop.database.edit(seedsType, 'simulation', { state: JSON.stringify(golden) })
  const meta = JSON.stringify(goldenExamples(seedsFormat)['meta of their ages'])
  shop.database.edit(seedsType, 'ages:simulation', { meta })
  await shop.joinAll(['c'])
  const added = { address: 'c:7000', renewal: expect.any(Number) as number, processId: expect.any(Number) as number }
  const { entries, ...header } = JSON.parse(shop.database.rowOf(seedsType, 'simulation')!.state!) as typeof golden
  expect(header).toEqual({ format: 1 })
  expect(entries).toEqual([golden.entries[1], added])
})

test.each(['{"format":2}', '{broken'])(
  "a seed row containing %s is reported as unknown-format and isn't treated as empty",
  async (state) => {
    const shop = new SeededCluster()
    shop.database.edit(seedsType, 'simulation', { state })
    shop.start('a')
    await shop.cluster.advanceByAsync(20_000)
    expect([shop.founders, shop.messagesOf('unknown-format').length]).toEqual([[], 1])
  },
)

test('passing a pool as a store, or a store as seeds, throws an error that suggests the fix', () => {
  expect(() => storeSeeds({ query: jest.fn() } as never)).toThrow('postgresStore(pool)')
  expect(() => createGossip({ cluster: 'shop', seeds: memoryStore() as never })).toThrow('storeSeeds(store)')
})

describe.each([1, 2, 3])('with eight nodes using storeSeeds (random seed %i) [slow],', (seed) => {
  const setUp = () => new SeededCluster(seed).form(hostsOf('a', 8))

  test.each(['leave', 'crash', 'restart', 'lose their machines', 'leave during an outage'])(
    "the cluster doesn't split if all members on the seed list %s while new nodes start",
    async (fault) => {
      const shop = await setUp()
      const listed = shop.listedHosts
      expect(listed).toHaveLength(5)
      if (fault.endsWith('outage')) shop.database.fateOf = () => 'hangs'
      if (fault.startsWith('leave')) await shop.leaveAll(listed)
      else if (fault.endsWith('machines')) for (const host of listed) shop.cluster.switchOff(`machine-${host}`)
      else for (const host of listed) shop.cluster.crash(host)
      shop.database.fateOf = () => undefined
      await shop.joinAll(fault === 'restart' ? listed : hostsOf('b', 3), 14_000)
      await shop.expectOneCluster(30_000)
      expect(shop.founders).toHaveLength(1)
    },
  )

  test.each(['a', 'b'])(
    'new nodes form a cluster within 20 s after all machines are lost (host prefix: %s)',
    async (prefix) => {
      const shop = await setUp()
      for (const host of shop.cluster.names) shop.cluster.switchOff(`machine-${host}`)
      for (const host of hostsOf('a', 4)) shop.cluster.switchOn(`machine-${host}`)
      await shop.joinAll(hostsOf(prefix, 4), 20_000)
      await shop.expectOneCluster()
      expect(shop.founders).toHaveLength(2)
    },
  )

  test('the cluster merges with one that formed while it was cut off, and the seed list returns to five entries', async () => {
    const shop = await setUp()
    shop.cluster.network.partition(shop.cluster.names)
    shop.database.fateOf = ({ host }) => (host.startsWith('a') ? 'refused' : undefined)
    await shop.joinAll(hostsOf('b', 6), 20_000)
    await shop.cluster.advanceByAsync(10_000)
    shop.cluster.network.heal()
    await shop.cluster.advanceByAsync(10_000)
    expect(shop.cluster.gossip('b0').peers.size).toBe(5)
    shop.database.fateOf = () => undefined
    await shop.expectOneCluster(30_000)
    await shop.cluster.advanceByAsync(6000)
    expect(shop.listedHosts).toHaveLength(5)
  })

  test("membership doesn't change during a database outage, and a new node waits to join", async () => {
    const shop = await setUp()
    const events = jest.fn()
    for (const host of shop.cluster.names) shop.cluster.gossip(host).membership$.subscribe(events)
    shop.database.fateOf = () => 'hangs'
    const late = shop.start('late')
    await shop.cluster.advanceByAsync(60_000)
    expect([events.mock.calls, late.status]).toEqual([[], 'joining'])
    expect(shop.messagesOf('store-failed')).not.toEqual([])
    shop.database.fateOf = () => undefined
    await shop.expectOneCluster()
    expect(shop.founders).toHaveLength(1)
  })
})
