/**
 * Runs whole clusters in one process and in virtual time, for tests.
 *
 * @see docs/guides/testing.md
 * @module
 */

/** A deterministic random number generator. */
export { seededRandom } from '../lib/random.js'
/** The latency and faults of a link. */
export { type LinkRule, perfectLink, type Traffic } from './link.js'
/** The clocks and scheduler of one process. They can drift, jump and pause. */
export { NodeTime, simulationEpochMs } from './node-time.js'
/** A shared CPU core, for simulating overload. */
export { SimulatedCore } from './simulated-core.js'
/** A virtual-time scheduler that is fast enough for whole clusters. */
export { VirtualScheduler } from './virtual-scheduler.js'
/** A network in virtual time that behaves as TCP does, with delay, loss, partitions and counters. */
export { SimulatedNetwork, type Interceptor, type SimulatedNetworkOptions, type Tap } from './simulated-network.js'
/** One process's end of a simulated network: the transport port. */
export { SimulatedTransport } from './simulated-transport.js'
/** Real nodes over a simulated network. */
export { SimulatedCluster, simulatedPort } from './simulated-cluster.js'
export type { NodeOptions, SimulatedClusterOptions } from './simulated-cluster-options.js'
/** Whether, and how far, the nodes of a cluster disagree. */
export { differences, type Staleness, staleness } from './views.js'
/** Marble diagrams of what happens to a cluster and of what its streams emit. */
export {
  type ClusterStage,
  type ExpectOptions,
  type StreamExpectation,
  withCluster,
  type WithClusterOptions,
} from './marbles/with-cluster.js'
export type { Action, Actions } from './marbles/actions.js'
