import { SimulatedCluster } from '../../../../src/tools/testing/simulated-cluster.js'
import { messagesWithin } from '../../../support/messages-within.js'
import { RecordedCluster } from '../recorded-cluster.js'
import { hosts, observed } from '../support.js'

const names = hosts(8)
const observeFor = 180_000

/** Runs a settled cluster for three minutes with these cut links. */
const withCuts = (cuts: readonly (readonly [string, string])[]) => {
  const { cluster, of, violations } = observed()
  const nodes = cluster.startMany(names)
  cluster.advanceBy(15_000)
  for (const [from, to] of cuts) cluster.network.cut(from, to)
  for (const node of nodes) node.set('k', 1)
  cluster.advanceBy(observeFor)
  expect(violations).toEqual([])
  return { cluster, failures: of('failed') }
}

/** Checks that each node has the writes that the others made after the cut. */
const expectWhole = (cluster: SimulatedCluster): void => {
  for (const observer of names) {
    const missing = names.filter((o) => o !== observer && cluster.gossip(observer).value(`${o}:7000`, 'k') !== 1)
    expect([observer, missing]).toEqual([observer, []])
  }
}

test('a ring of cut links causes no failure', () => {
  const { cluster, failures } = withCuts(names.map((name, i) => [name, names[(i + 1) % names.length]!] as const))
  expect(failures).toEqual([])
  expectWhole(cluster)
})

const farFrom = names.filter((name) => name !== 'n3' && name !== 'n5')

// Few heartbeats pass a single link, so false failures can occur. They must all involve this node.
test('a node that reaches only one peer stays in the cluster, and causes no failure of other nodes', () => {
  const { cluster, failures } = withCuts(farFrom.map((other) => ['n3', other] as const))
  expectWhole(cluster)
  expect(failures.filter(({ at, peer }) => at !== 'n3' && peer !== 'n3')).toEqual([])
})

/** A cluster with small digests. The last node can dial all others, but its own address never answers. */
const behindFirewall = (seed: number) => {
  const cluster = new RecordedCluster({ maxDigestBytes: 400 }, { seed })
  cluster.network.partition(['firewall'])
  const others = hosts(15).map((name) => cluster.add(name))
  const last = cluster.add('last', { options: { advertise: 'firewall:7000' } })
  cluster.advanceBy(20_000)
  return { cluster, others, last }
}

describe.each([1, 2, 3])('a node behind a firewall that blocks inbound connections (seed %d)', (seed) => {
  it('learns of suspicions through replies, and is never declared failed', () => {
    const { cluster, others, last } = behindFirewall(seed)
    const sent = cluster.messagesWithin(180_000)
    expect(sent.some(({ message }) => message.type === 'rumor' && message.suspicions !== undefined)).toBe(true)
    for (const { events } of [...others, last]) expect(events.filter(({ kind }) => kind !== 'joined')).toEqual([])
  })

  it('is declared failed by all peers within a minute after it stops', () => {
    const { cluster, others } = behindFirewall(seed)
    cluster.advanceBy(30_000)
    cluster.crash('last')
    cluster.advanceBy(60_000)
    for (const node of others) expect(node.statuses.last).toBe('failed')
  })
})

/** Counts the messages of one minute with this share of the links cut. */
const messagesWithCuts = (share: number): number => {
  const cluster = new SimulatedCluster({ seed: 5, link: { latencyMs: 2, jitterMs: 2 } })
  cluster.startMany(hosts(40))
  cluster.advanceBy(20_000)
  for (const from of hosts(40)) for (const to of hosts(40)) if (cluster.random() < share) cluster.network.cut(from, to)
  cluster.advanceBy(10_000)
  return messagesWithin(cluster, 60_000)
}

// Each suspicion of a live peer, and its refutation, goes to all nodes. The backoff keeps them rare.
test('messages grow less than 1.5 times with a tenth of the links cut, and less than 6 times with three tenths', () => {
  const all = messagesWithCuts(0)
  expect(messagesWithCuts(0.1) / all).toBeLessThan(1.5)
  expect(messagesWithCuts(0.3) / all).toBeLessThan(6)
})

/** Counts false failures in a star of eight nodes that write in bursts. */
const falseFailuresInStar = (): number => {
  const cluster = new SimulatedCluster({ seed: 5, link: { latencyMs: 2, jitterMs: 2 } })
  const nodes = cluster.startMany(names)
  let falseFailures = 0
  for (const node of nodes)
    node.failures$.subscribe(() => {
      falseFailures += 1
    })
  cluster.advanceBy(20_000)
  for (const from of names.slice(1)) for (const to of names.slice(1)) if (from !== to) cluster.network.cut(from, to)
  for (let second = 0; second < 180; second++) {
    if (second % 45 < 25) for (const node of nodes) node.set('second', second)
    cluster.advanceBy(1000)
  }
  return falseFailures
}

// Rumors carry heartbeats. When the writes pause, all peers seem silent at once.
test('nodes that are connected through a single node see no failure when writes pause', () => {
  expect(falseFailuresInStar()).toBe(0)
})

/** Splits a few nodes off a cluster of 100. Returns how many peers of the other side they still call alive, on average. */
const unnoticedAfter = (ms: number, few: number): number => {
  const cluster = new SimulatedCluster({ seed: 1 })
  cluster.startMany(Array.from({ length: 100 }, (_, i) => `n${i}`))
  cluster.runUntilSettled()
  cluster.advanceBy(15_000)
  const side = cluster.names.slice(0, few)
  cluster.network.partition(side)
  cluster.advanceBy(ms)
  return side.reduce((sum, name) => sum + cluster.node(name).peers.live.size - (few - 1), 0) / few
}

test('an isolated node declares all its 99 peers failed within 20 s', () => {
  expect(unnoticedAfter(20_000, 1)).toBe(0)
})

// A probe on an open connection meets only silence, which is weaker evidence than a dial that times out.
test('ten partitioned nodes declare most of the other 90 failed within 14 s', () => {
  expect(unnoticedAfter(14_000, 10)).toBeLessThan(10)
})
