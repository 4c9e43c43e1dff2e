import { SimulatedCluster } from '../../../src/tools/testing/index.js'

/**
 * Runs five nodes for 30 s, calling `eachSecond` every second. Returns the average number of exchanges that a node
 * starts per round.
 */
const exchangesPerRound = (eachSecond: (cluster: SimulatedCluster, second: number) => void): number => {
  const cluster = new SimulatedCluster()
  cluster.startMany(['a', 'b', 'c', 'd', 'e'])
  cluster.advanceBy(20_000)
  let digests = 0
  cluster.network.tap(({ type }) => {
    digests += type === 'digest' ? 1 : 0
  })
  for (let second = 0; second < 30; second++) {
    eachSecond(cluster, second)
    cluster.advanceBy(1000)
  }
  return digests / 5 / 30
}

test('nodes in a small, idle cluster skip about half of their rounds', () => {
  expect(exchangesPerRound(() => undefined)).toBeCloseTo(0.53, 1)
})

test("nodes in a small cluster don't skip rounds while values are changing [slow]", () => {
  expect(exchangesPerRound((cluster, second) => cluster.gossip('a').set('second', second))).toBeGreaterThan(0.98)
})
