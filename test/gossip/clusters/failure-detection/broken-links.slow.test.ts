import { Liveness } from '../../../../src/gossip/core/state/peers/liveness.js'
import { SimulatedCluster } from '../../../../src/tools/testing/simulated-cluster.js'
import { messagesWithin } from '../../../support/messages-within.js'
import { RecordedCluster } from '../recorded-cluster.js'
import { hosts, observed } from '../support.js'

const names = hosts(8)
const observeFor = 180_000

/** Cuts the given links in a settled cluster, writes a value on every node, and runs for three minutes. */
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

/** Checks that every node has the values that the others wrote after the links were cut. */
const expectWhole = (cluster: SimulatedCluster): void => {
  for (const observer of names) {
    const missing = names.filter((o) => o !== observer && cluster.gossip(observer).value(`${o}:7000`, 'k') !== 1)
    expect([observer, missing]).toEqual([observer, []])
  }
}

test('no node is declared failed when the links between neighbors in a ring are cut', () => {
  const { cluster, failures } = withCuts(names.map((name, i) => [name, names[(i + 1) % names.length]!] as const))
  expect(failures).toEqual([])
  expectWhole(cluster)
})

const farFrom = names.filter((name) => name !== 'n3' && name !== 'n5')

// Few heartbeats get through a single link, so false failures are possible, but they must all involve the poorly
// connected node.
test('a node that can reach only one peer stays in sync, and causes no false failures among the others', () => {
  const { cluster, failures } = withCuts(farFrom.map((other) => ['n3', other] as const))
  expectWhole(cluster)
  expect(failures.filter(({ at, peer }) => at !== 'n3' && peer !== 'n3')).toEqual([])
})

/** Creates a cluster with small digests. The last node can dial all the others, but its own address doesn't respond. */
const behindFirewall = (seed: number) => {
  const cluster = new RecordedCluster({ maxDigestBytes: 400 }, { seed })
  cluster.network.partition(['firewall'])
  const others = hosts(15).map((name) => cluster.add(name))
  const last = cluster.add('last', { options: { advertise: 'firewall:7000' } })
  cluster.advanceBy(20_000)
  return { cluster, others, last }
}

describe.each([1, 2, 3])('a node behind a firewall that blocks inbound connections (seed %d)', (seed) => {
  it('is suspected but never declared failed, because it learns of suspicions from replies', () => {
    const { cluster, others, last } = behindFirewall(seed)
    const sent = cluster.messagesWithin(180_000)
    expect(sent.some(({ message }) => message.type === 'rumor' && message.suspicions !== undefined)).toBe(true)
    for (const { events } of [...others, last]) expect(events.filter(({ kind }) => kind !== 'joined')).toEqual([])
  })

  it('is declared failed by all peers within a minute of crashing', () => {
    const { cluster, others } = behindFirewall(seed)
    cluster.advanceBy(30_000)
    cluster.crash('last')
    cluster.advanceBy(60_000)
    for (const node of others) expect(node.statuses.last).toBe('failed')
  })
})

/** Counts the messages sent with the given fraction of links cut. */
const messagesWithCuts = (share: number, withinMs = 60_000): number => {
  const cluster = new SimulatedCluster({ seed: 5, link: { latencyMs: 2, jitterMs: 2 } })
  cluster.startMany(hosts(40))
  cluster.advanceBy(20_000)
  for (const from of hosts(40)) for (const to of hosts(40)) if (cluster.random() < share) cluster.network.cut(from, to)
  cluster.advanceBy(10_000)
  return messagesWithin(cluster, withinMs)
}

/** A false alarm ends a node's rest, so each of the 40 nodes starts an exchange of two messages every second. */
const roundMessages = 40 * 2 * 60

// Every suspicion of a live peer is sent to all nodes, and so is its refutation. Backoff keeps these suspicions rare.
test("messages stay below 2x the rounds' own with 10% of links cut, and below 6x with 30% cut", () => {
  expect(messagesWithCuts(0.1) / roundMessages).toBeLessThan(2)
  expect(messagesWithCuts(0.3) / roundMessages).toBeLessThan(6)
})

test('that bound catches a mutant that never backs off', () => {
  const mutant = jest.spyOn(Liveness.prototype, 'falseAlarm').mockReturnValue()
  const messages = messagesWithCuts(0.1, 20_000) // a third of the time is enough to exceed it
  mutant.mockRestore()
  expect(messages / roundMessages).toBeGreaterThan(2)
})

/** Counts false failures among eight nodes that write in bursts and are connected in a star topology. */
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

// Rumors carry heartbeats, so when the writes stop, all peers seem to go silent at the same time.
test('a star topology has no false failures between bursts of writes', () => {
  expect(falseFailuresInStar()).toBe(0)
})

/**
 * Partitions `few` nodes from a cluster of 100. Returns the average number of unreachable peers that those nodes still
 * consider alive after `ms`.
 */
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

test('an isolated node declares all 99 of its peers failed within 20 s', () => {
  expect(unnoticedAfter(20_000, 1)).toBe(0)
})

// A probe on an open connection just goes unanswered, which is weaker evidence than a dial that times out.
test('ten partitioned nodes declare most of the other 90 failed within 14 s', () => {
  expect(unnoticedAfter(14_000, 10)).toBeLessThan(10)
})
