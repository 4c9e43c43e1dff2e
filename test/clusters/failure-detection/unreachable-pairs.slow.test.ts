import { SimulatedCluster } from '../../../src/testing/simulated-cluster.js'
import { messagesWithin } from '../../support/messages-within.js'

const names = Array.from({ length: 40 }, (_, i) => `n${i}`)

/** Counts the messages of one minute with this share of the links cut. */
const messagesWithCuts = (share: number): number => {
  const cluster = new SimulatedCluster({ seed: 5, link: { latencyMs: 2, jitterMs: 2 } })
  cluster.startMany(names)
  cluster.advanceBy(20_000)
  for (const from of names) for (const to of names) if (cluster.random() < share) cluster.network.cut(from, to)
  cluster.advanceBy(10_000)
  return messagesWithin(cluster, 60_000)
}

// Each suspicion of a live peer, and its refutation, goes to all nodes. The backoff keeps them rare.
test('messages grow less than 1.5 times with a tenth of the links cut, and less than 6 times with three tenths', () => {
  const all = messagesWithCuts(0)
  expect(messagesWithCuts(0.1) / all).toBeLessThan(1.5)
  expect(messagesWithCuts(0.3) / all).toBeLessThan(6)
})

/** Counts false failures in a star of eight nodes that write in bursts. */
const falseFailuresInStar = (): number => {
  const cluster = new SimulatedCluster({ seed: 5, link: { latencyMs: 2, jitterMs: 2 } })
  const nodes = cluster.startMany(names.slice(0, 8))
  let falseFailures = 0
  for (const node of nodes) node.failures$.subscribe(() => (falseFailures += 1))
  cluster.advanceBy(20_000)
  for (const from of names.slice(1, 8))
    for (const to of names.slice(1, 8)) if (from !== to) cluster.network.cut(from, to)
  for (let second = 0; second < 180; second++) {
    if (second % 45 < 25) for (const node of nodes) node.set('second', second)
    cluster.advanceBy(1000)
  }
  return falseFailures
}

// Rumors carry heartbeats. When the writes pause, all peers seem silent at once.
test('nodes that are connected through a single node see no failure when writes pause', () => {
  expect(falseFailuresInStar()).toBe(0)
})
