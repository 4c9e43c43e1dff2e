import { createSharedMap, type SharedMap, type SharedMapOptions } from '../../../src/features/shared-map/index.js'
import type { NodeOptions, SimulatedClusterOptions } from '../../../src/tools/testing/index.js'
import { SimulatedDeployment } from '../../support/simulated-deployment.js'

/** The simulation step. With a longer one, a late message could arrive before the test checks a map. */
const stepMs = 1

/** A deployment of simulated processes that each have a shared map named "flags". */
export class MapDeployment extends SimulatedDeployment<SharedMap, SharedMapOptions> {
  constructor(options: SimulatedClusterOptions = {}) {
    super(({ gossip, config }) => createSharedMap(gossip, 'flags', config), {
      ...options,
      createsAppFirst: true,
      stepMs,
    })
  }

  /** Starts a process, and returns its map as soon as the map is ready. */
  join(host: string, options?: SharedMapOptions, node?: NodeOptions): SharedMap {
    const map = this.start(host, options, node)
    this.untilSync(() => map.isReady)
    return map
  }

  /** Starts the processes one at a time, then gives them time to discover each other. */
  joinAll<const N extends readonly string[]>(...hosts: N): { -readonly [I in keyof N]: SharedMap } {
    const maps = hosts.map((host) => this.join(host))
    this.cluster.advanceBy(2000)
    return maps as { -readonly [I in keyof N]: SharedMap }
  }

  /**
   * Runs the simulation until the condition holds. Faster than `until`, but the condition can't depend on a promise.
   */
  untilSync(condition: () => boolean): void {
    const elapsedMs = this.cluster.runUntil(condition, 60_000, stepMs)
    if (elapsedMs === undefined) throw new Error(`this condition is still false after 60 s: ${String(condition)}`)
  }
}

export const contentOf = (map: SharedMap): object => Object.fromEntries(map.entries())
