import { SimulatedCluster } from '../../../src/tools/testing/index.js'

/**
 * Runs a cluster for 30 s, calling `eachSecond` every second. Returns the average number of exchanges that a node
 * starts per round.
 */
const exchangesPerRound = (eachSecond: (cluster: SimulatedCluster, second: number) => void, size = 5): number => {
  const cluster = new SimulatedCluster()
  cluster.startMany(Array.from({ length: size }, (_, i) => String.fromCharCode(97 + i)))
  cluster.advanceBy(30_000)
  let digests = 0
  cluster.network.tap(({ type }) => {
    digests += type === 'digest' ? 1 : 0
  })
  for (let second = 0; second < 30; second++) {
    eachSecond(cluster, second)
    cluster.advanceBy(1000)
  }
  return digests / size / 30
}

test('nodes in a small, idle cluster skip a third to a half of their rounds', () => {
  // It's usually half. But five nodes can fall into step for minutes, with each contacting two neighbors every 3 s.
  const exchanges = exchangesPerRound(() => undefined)
  expect(exchanges).toBeGreaterThan(0.48)
  expect(exchanges).toBeLessThan(0.75)
})

test('nodes in a larger one skip about half [slow]', () => {
  expect(exchangesPerRound(() => undefined, 20)).toBeCloseTo(0.53, 1)
})

test('they keep skipping rounds while values are changing [slow]', () => {
  const write = (cluster: SimulatedCluster, second: number) => cluster.gossip('a').set('second', second)
  expect(exchangesPerRound(write, 20)).toBeCloseTo(0.53, 1)
})
