import type { SimulatedCluster } from '../../src/tools/testing/simulated-cluster.js'

/** Advances time by `ms`, and returns how many messages the nodes sent in that period. */
export const messagesWithin = (cluster: SimulatedCluster, ms: number): number => {
  const { traffic } = cluster.network
  const before = traffic.messages
  cluster.advanceBy(ms)
  return traffic.messages - before
}
