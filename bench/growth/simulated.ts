import type { Store } from '../../src/features/storage/index.js'
import { memoryStore } from '../../src/tools/testing/index.js'
import { SimulatedDeployment } from '../../test/support/simulated-deployment.js'
import { Application } from './application.js'
import { type Platform, type Result, Scenario } from './scenario.js'

interface Plan {
  readonly size: number
  readonly steadyMs: number
  readonly hasFeatures: boolean
}

/** Runs the scenario in virtual time. */
export const simulate = ({ size, steadyMs, hasFeatures }: Plan): Promise<Result> =>
  new Scenario(simulatedPlatform(hasFeatures ? memoryStore() : undefined, size), size, steadyMs).run()

/**
 * Creates a platform that runs simulated processes in virtual time.
 *
 * @param store The features' database. Without one, the processes run only the core.
 */
export const simulatedPlatform = (store: Store | undefined, size = 0): Platform => {
  // Skip encoding in core-only runs, because it takes a lot of time and memory with 1,000 nodes. The network then
  // counts the traffic instead, but only for gossip.
  const encode = store !== undefined
  const deployment = new SimulatedDeployment(({ gossip }) => new Application(gossip, store), {
    createsAppFirst: true,
    encode,
    link: { latencyMs: 1, jitterMs: 1 },
  })
  const { cluster } = deployment
  // Raise the limit, because all nodes dial the seed at the same time. The measurements page mentions this.
  const limits = cluster.network.connectionLimits
  limits.maxUnprovenConnections = Math.max(limits.maxUnprovenConnections, size)
  return {
    ...(!encode && { sent: cluster.network.traffic }),
    pollIntervalMs: 50,
    nowMs: () => deployment.nowMs,
    wait: (ms) => cluster.advanceByAsync(ms),
    settle: (work) => cluster.settle(work),
    start: async (name, machine) =>
      deployment.start(name, undefined, { machine, seeds: cluster.names.slice(0, 1), options: { name } }),
    loseMachine: (machine) => deployment.switchOff(machine),
    socketsOf: (name) => cluster.network.transportAt(cluster.gossip(name).address)!.listeners.gossip!.sockets.size,
  }
}
