/**
 * Runs whole clusters in one process and in virtual time, for tests.
 *
 * @see docs/guides/testing.md
 * @module
 */
export { seededRandom } from '../lib/random.js'
export { checkStore } from './check-store.js'
export {
  type Interceptor,
  type LinkRule,
  perfectLink,
  type SimulatedNetworkOptions,
  type Tap,
  type Traffic,
} from './link.js'
export { memoryStore } from './memory-store.js'
export { NodeTime, SimulatedCore, simulationEpochMs } from './node-time.js'
export { VirtualScheduler } from './virtual-scheduler.js'
export { SimulatedNetwork, SimulatedTransport } from './simulated-network.js'
export { SimulatedCluster, simulatedPort } from './simulated-cluster.js'
export type { NodeOptions, SimulatedClusterOptions } from './simulated-cluster-options.js'
export { differences, type Staleness, staleness } from './views.js'
export {
  type ClusterStage,
  type ExpectOptions,
  type StreamExpectation,
  withCluster,
  type WithClusterOptions,
} from './marbles/with-cluster.js'
