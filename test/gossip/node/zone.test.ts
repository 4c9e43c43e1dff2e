import { ConfigError, createGossip, type Peer } from 'grapevine-rx'
import { SimulatedCluster } from 'grapevine-rx/testing'

const zonesOf = (members: ReadonlyMap<string, Peer>): string[] => [...members.values()].map(({ zone }) => zone)

test("every node sees each member's zone, which defaults to its advertised host", () => {
  const cluster = new SimulatedCluster()
  const nodes = [
    cluster.start('a', { options: { zone: 'east' } }),
    cluster.start('b'),
    cluster.start('c', { options: { host: 'b', port: 7001 } }),
  ]
  cluster.advanceBy(2000)
  for (const node of nodes) expect(zonesOf(node.members)).toEqual(['east', 'b', 'b'])
})

test("peers$ shows a peer's new zone after it restarts in a different one", () => {
  const cluster = new SimulatedCluster()
  const a = cluster.start('a')
  cluster.start('b', { options: { zone: 'east' } })
  cluster.advanceBy(2000)
  let zones: string[] = []
  a.peers$.subscribe((peers) => {
    zones = zonesOf(peers)
  })
  cluster.crash('b')
  cluster.start('b', { options: { zone: 'west' } })
  cluster.advanceBy(2000)
  expect(zones).toEqual(['west'])
})

test("the default zone doesn't use an entry, and an explicit zone's entry is hidden from the application", () => {
  const cluster = new SimulatedCluster()
  const a = cluster.start('a')
  const b = cluster.start('b', { options: { zone: 'east' } })
  cluster.advanceBy(2000)
  expect(['a', 'b'].map((name) => cluster.node(name).own.maxVersion)).toEqual([0, 1])
  expect(a.entries(b.name).size).toBe(0)
})

test.each(['', 'two\nlines', 3, ['east']])('createGossip rejects the zone %j', (zone) => {
  expect(() => createGossip({ cluster: 'shop', zone: zone as string })).toThrow(ConfigError)
})
