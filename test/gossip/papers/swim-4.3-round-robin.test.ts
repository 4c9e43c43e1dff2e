import { SimulatedCluster } from '../../../src/tools/testing/index.js'

/** The exchanges that each of five nodes starts per round, while `eachSecond` happens. */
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

test('the nodes of a small cluster at rest skip about half of their rounds', () => {
  expect(exchangesPerRound(() => undefined)).toBeCloseTo(0.53, 1)
})

test('the nodes of a small cluster skip no round while values change [slow]', () => {
  expect(exchangesPerRound((cluster, second) => cluster.gossip('a').set('second', second))).toBeGreaterThan(0.98)
})
