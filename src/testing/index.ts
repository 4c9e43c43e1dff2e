/**
 * Runs whole clusters in one process and in virtual time, for tests.
 *
 * @see docs/guides/testing.md
 * @module
 */
export { seededRandom } from '../lib/random.js'
export { type LinkRule, perfectLink, type Traffic } from './link.js'
export { NodeTime, simulationEpochMs } from './node-time.js'
export { SimulatedCore } from './simulated-core.js'
export { VirtualScheduler } from './virtual-scheduler.js'
export { SimulatedNetwork, type Interceptor, type SimulatedNetworkOptions, type Tap } from './simulated-network.js'
export { SimulatedTransport } from './simulated-transport.js'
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
export type { Action, Actions } from './marbles/actions.js'
