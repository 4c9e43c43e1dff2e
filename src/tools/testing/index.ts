/**
 * Runs whole clusters in one process and in virtual time, for tests.
 *
 * @see docs/guides/testing.md
 * @module
 */
export { seededRandom } from '../../lib/random.js'
export { checkStore } from './check-store.js'
export type { Interceptor, LinkRule, NetworkTraffic, Tap } from './link.js'
export { memoryStore } from './memory-store.js'
export { type NodeTime, type SimulatedCore, simulationEpochMs } from './node-time.js'
export { marblesOf, replay } from './replay/replay.js'
export { VirtualScheduler } from './virtual-scheduler.js'
export type { SimulatedNetwork } from './simulated-network.js'
export { SimulatedCluster } from './simulated-cluster.js'
export type { NodeFor, NodeOptions, SimulatedClusterOptions } from './simulated-cluster-options.js'
export { differences } from './views.js'
export { type ClusterStage, type ExpectOptions, type StreamExpectation, withCluster } from './marbles/with-cluster.js'
export type { MarbleOptions, WithClusterOptions } from './marbles/set-up.js'

// Types referenced by the signatures above.
export type { ScheduledWork } from '../../lib/schedulers.js'
export type { NodesFor, ValuesFor, WithSchema } from './simulated-cluster-options.js'
export type { SimulatedTransport } from './simulated-network.js'
