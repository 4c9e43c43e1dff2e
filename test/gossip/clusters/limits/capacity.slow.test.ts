import type { FlatOptions } from '../../../../src/gossip/node/options/config.js'
import {
  type Action,
  type Outcome,
  runSimulation,
  type FaultSimulation,
} from '../../../system/fault-simulation/simulation/index.js'
import { deltasIn, RecordedCluster } from '../recorded-cluster.js'
import { hosts, observed } from '../support.js'

/** Settings that fit only a few entries in each message. */
const small = { maxMessageBytes: 1280, maxEntryBytes: 320, tombstoneGraceMs: 1000 }

const simulateFiveNodes = (
  seed: number,
  { options, ...rest }: Pick<FaultSimulation, 'options' | 'actions' | 'endsMs'>,
): Outcome =>
  runSimulation({
    seed,
    family: 'caps',
    nodes: hosts(5),
    stableNames: false,
    options: { ...small, failedGraceMs: 16_000, maxIntervalMs: 5000, ...options },
    encode: false,
    ...rest,
  })

test('a node at its peer limit still resyncs its known peers', () => {
  // Enough state that the rejected peer's entries would fill every message to the node that's at its limit.
  const deep = Array.from({ length: 24 }, (_, i) => `k${(i * 7) % 20}`)
  const gone = ['k14', 'k15', 'k16', 'k17', 'k18', 'k19']
  const seen = { full: 0, copied: 0 }
  for (let seed = 1; seed <= 6; seed++) {
    const { violations, census, convergedMs } = simulateFiveNodes(seed, {
      options: { maxPeers: 3, seedBackoffCapMs: 2000, fanout: 3 },
      actions: [
        { atMs: 5000, kind: 'write', node: 'n3', keys: deep, bytes: 0 },
        { atMs: 9000, kind: 'partition', groups: [['n0']] },
        { atMs: 9500, kind: 'write', node: 'n0', keys: gone, bytes: 90, ttlMs: 500 },
        { atMs: 13_000, kind: 'heal' },
      ],
      endsMs: 13_000,
    })
    expect(violations).toEqual([])
    expect(convergedMs).toBeLessThan(30_000)
    seen.full += census['maxPeers'] ?? 0
    seen.copied += census['resync ended'] ?? 0
  }
  expect(Object.values(seen).every((count) => count > 0)).toBe(true)
})

test('a peer that was rejected at maxPeers is accepted once a slot frees up', () => {
  const { cluster, violations } = observed({ maxPeers: 3, failedGraceMs: 10_000 })
  cluster.startMany(hosts(5))
  cluster.advanceBy(10_000)
  const [held] = [...cluster.node('n0').peers.all()].map(({ name }) => name)
  cluster.crash(held!.slice(0, held!.indexOf(':')))
  cluster.advanceBy(40_000)
  for (const name of cluster.names) {
    const peers = [...cluster.node(name).peers.all()]
    expect(peers.map(({ status }) => status)).toEqual(['alive', 'alive', 'alive'])
    expect(peers.map((peer) => peer.name)).not.toContain(held)
  }
  expect(violations).toEqual([])
})

test.each([1, 2, 3])(
  'a node at maxStateBytes accepts the remaining state after its peers delete keys (seed %i)',
  (seed) => {
    const { cluster, of, violations } = observed({ ...small, maxStateBytes: 2048 }, { seed })
    const [a, b, c] = cluster.startMany(hosts(3))
    cluster.advanceBy(5000)
    for (let i = 0; i < 12; i++) for (const node of [b!, c!]) node.set(`k${i}`, 'x'.repeat(100))
    cluster.advanceBy(10_000)
    expect(a!.entries('n1:7000').size + a!.entries('n2:7000').size).toBeLessThan(24)
    for (let i = 0; i < 10; i++) for (const node of [b!, c!]) node.delete(`k${i}`)
    const all = () => a!.entries('n1:7000').size === 2 && a!.entries('n2:7000').size === 2
    expect(cluster.runUntil(all, 30_000)).toBeDefined()
    expect(of('failed')).toEqual([])
    expect(violations).toEqual([])
  },
)

const write = (node: string, atMs: number, keys: number, bytes: number): Action => ({
  atMs,
  kind: 'write',
  node,
  keys: hosts(keys, 'k'),
  bytes,
})

test.each([1, 2, 3])("with maxPeers set to %i, rejected peers don't block the accepted ones", (maxPeers) => {
  let full = 0
  for (let seed = 1; seed <= 6; seed++) {
    const { violations, census, convergedMs } = simulateFiveNodes(seed, {
      options: { maxPeers, seedBackoffCapMs: 5000, partners: 0 },
      // Two large entries and their headers don't fit in one message.
      actions: [write('n3', 10_000, 20, 0), write('n1', 16_000, 9, 1000), write('n0', 30_000, 11, 1000)],
      endsMs: 47_000,
    })
    expect(violations).toEqual([])
    expect(convergedMs).toBeLessThan(30_000)
    full += census['maxPeers'] ?? 0
  }
  expect(full).toBeGreaterThan(0)
})

/** Creates four nodes that have seen more peers come and go than their limits can hold. */
const afterMany = (settings: FlatOptions) => {
  const cluster = new RecordedCluster(settings)
  const nodes = cluster.join('a', 'b', 'c', 'd')
  for (const guest of hosts(30, 'guest')) {
    cluster.start(guest).set('k', 'x'.repeat(3000))
    cluster.advanceBy(2000)
    cluster.leave(guest)
  }
  cluster.advanceBy(10_000)
  return { cluster, nodes }
}

describe.each([{ maxPeers: 12 }, { maxStateBytes: 30_000 }])('a peer evicted to stay within the limit %j', (limit) => {
  it('is not offered repeatedly by other nodes', () => {
    const { cluster, nodes } = afterMany(limit)
    expect(deltasIn(cluster.messagesWithin(30_000)).map(({ name }) => name)).toEqual([])
    for (const { state } of nodes) expect(state.peers.live.size).toBe(3)
  })

  it('does not block new peers, even without rumors', () => {
    const { cluster, nodes } = afterMany({ rumorFanout: 0, ...limit })
    const newcomer = cluster.add('newcomer', { seeds: ['b'] })
    newcomer.gossip.set('k', 1)
    cluster.advanceBy(6000)
    for (const node of nodes)
      expect([node.valuesOf('newcomer'), newcomer.statuses[node.host]]).toEqual([{ k: 1 }, 'alive'])
  })
})
