import { SimulatedCluster } from '../../../src/testing/simulated-cluster.js'

/** Splits a few nodes off a cluster of 100. Returns how many peers of the other side they still call alive, on average. */
const unnoticedAfter = (ms: number, few: number): number => {
  const cluster = new SimulatedCluster({ seed: 1 })
  cluster.startMany(Array.from({ length: 100 }, (_, i) => `n${i}`))
  cluster.introduce()
  cluster.advanceBy(15_000)
  const side = cluster.names.slice(0, few)
  cluster.network.partition(side)
  cluster.advanceBy(ms)
  return side.reduce((sum, name) => sum + cluster.node(name).peers.live.size - (few - 1), 0) / few
}

test('an isolated node reports all its 99 peers within 20 s', () => {
  expect(unnoticedAfter(20_000, 1)).toBe(0)
})

test('ten nodes that are split off report most of the other 90 within 10 s', () => {
  expect(unnoticedAfter(10_000, 10)).toBeLessThan(10)
})
