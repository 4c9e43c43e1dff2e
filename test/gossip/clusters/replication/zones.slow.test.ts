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

/** Makes one write, and returns the running nodes that still don't have it after `ms`. */
const lackingAfter = (ms: number, cluster: SimulatedCluster, writer: string): string[] => {
  const gossip = cluster.gossip(writer)
  gossip.set('key', 1)
  cluster.advanceBy(ms)
  return cluster.names.filter((name) => cluster.gossip(name).value(gossip.name, 'key') !== 1)
}

test("with 36 nodes in three distant zones, a write reaches the writer's whole zone within 20 ms", () => {
  const cluster = startRegions()
  for (const writer of names.slice(0, 12)) {
    expect(lackingAfter(20, cluster, writer).map(zoneOf)).not.toContain(zoneOf(writer))
    cluster.advanceBy(700)
  }
})

test("with zones, every node has exactly one parent in each peer's broadcast tree", () => {
  const cluster = startRegions()
  const nodes = names.map((name) => cluster.node(name))
  const members = nodes.map(({ own }) => own.name).sort()
  for (const root of members) {
    const children = nodes.flatMap(({ peers }) => peers.childrenFor(root)).map(({ name }) => name)
    expect([root, ...children].sort()).toEqual(members)
  }
})

test('when a whole zone is lost, the other zones still get writes within 2 s and detect the loss within 12 s', () => {
  const cluster = startRegions()
  cluster.switchOff('region-1')
  expect(lackingAfter(2000, cluster, names[0]!)).toEqual([])
  cluster.advanceBy(10_000)
  for (const name of cluster.names) expect(cluster.node(name).peers.live.size).toBe(23)
})
