import { SimulatedCluster } from '../../../../src/tools/testing/simulated-cluster.js'
import { hosts } from '../support.js'

const names = hosts(36)
const zoneOf = (name: string): string => `region-${names.indexOf(name) % 3}`

const startRegions = (): SimulatedCluster => {
  const cluster = new SimulatedCluster({ link: { latencyMs: 1, jitterMs: 1 } })
  for (const from of names)
    for (const to of names) if (zoneOf(from) !== zoneOf(to)) cluster.network.setLink(from, to, { latencyMs: 70 })
  for (const name of names) cluster.start(name, { machine: zoneOf(name) })
  cluster.advanceBy(5000)
  return cluster
}

/** Writes, and returns the running nodes that lack the write after this time. */
const lackingAfter = (ms: number, cluster: SimulatedCluster, writer: string): string[] => {
  const gossip = cluster.gossip(writer)
  gossip.set('key', 1)
  cluster.advanceBy(ms)
  return cluster.names.filter((name) => cluster.gossip(name).value(gossip.name, 'key') !== 1)
}

test('among 36 nodes in three distant zones, a write reaches its own zone within 20 ms', () => {
  const cluster = startRegions()
  for (const writer of names.slice(0, 12)) {
    expect(lackingAfter(20, cluster, writer).map(zoneOf)).not.toContain(zoneOf(writer))
    cluster.advanceBy(700)
  }
})

test('with zones, each node has exactly one parent in the tree of each peer', () => {
  const cluster = startRegions()
  const nodes = names.map((name) => cluster.node(name))
  const members = nodes.map(({ own }) => own.name).sort()
  for (const root of members) {
    const children = nodes.flatMap(({ peers }) => peers.childrenFor(root)).map(({ name }) => name)
    expect([root, ...children].sort()).toEqual(members)
  }
})

test('after the loss of a whole zone, a write reaches the others within 2 s, and they report the loss within 12 s', () => {
  const cluster = startRegions()
  cluster.switchOff('region-1')
  expect(lackingAfter(2000, cluster, names[0]!)).toEqual([])
  cluster.advanceBy(10_000)
  for (const name of cluster.names) expect(cluster.node(name).peers.live.size).toBe(23)
})
