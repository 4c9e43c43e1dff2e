import { SimulatedCluster } from '../../../src/tools/testing/index.js'

const settled = () => {
  const cluster = new SimulatedCluster({ link: { latencyMs: 20 } })
  const [a, b] = cluster.startMany(['a', 'b', 'c'])
  b.set('text', 'x'.repeat(1000))
  cluster.advanceBy(20_000)
  return { cluster, a, b }
}

test('stats show the round-trip time and the state size of a healthy cluster, and no errors', () => {
  const { exchanges, roundTripSumMs, pauseSumMs, stateBytes } = settled().a.stats
  expect(roundTripSumMs / exchanges.answered).toBeCloseTo(40, 0)
  expect(exchanges).toEqual({ answered: exchanges.answered, timedOut: 0, unreachable: 0 })
  expect(pauseSumMs).toBe(0)
  expect(stateBytes).toBeGreaterThan(1000)
})

test("stats count a node's own pause, while its peers see staleness and timeouts [slow]", () => {
  const { cluster, a, b } = settled()
  cluster.pause('b')
  expect(cluster.runUntil(() => a.stats.stalenessMs > 2500, 5000)).toBeDefined()
  cluster.advanceBy(20_000)
  cluster.resume('b')
  cluster.advanceBy(2000)
  expect(a.stats.exchanges.timedOut).toBeGreaterThan(0)
  expect(b.stats.pauseSumMs).toBeGreaterThan(19_000)
})

test('stats count exchanges with a crashed peer as unreachable [slow]', () => {
  const { cluster, a } = settled()
  cluster.crash('b')
  cluster.advanceBy(20_000)
  expect(a.stats.exchanges.unreachable).toBeGreaterThan(0)
})

test('stats count the live keys of all members and namespaces', () => {
  const { cluster, a, b } = settled()
  const before = a.stats.keys
  a.set('load', 1)
  b.namespace('rooms').set('lobby', 1)
  b.set('lease', 1, { ttlMs: 500 })
  cluster.advanceBy(1000)
  expect(a.stats.keys).toBe(before + 2)
})
