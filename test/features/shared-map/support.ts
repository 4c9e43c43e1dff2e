import { createSharedMap, type SharedMap, type SharedMapOptions } from '../../../src/features/shared-map/index.js'
import type { NodeOptions, SimulatedClusterOptions } from '../../../src/tools/testing/index.js'
import { SimulatedDeployment } from '../../support/simulated-deployment.js'

/** A longer step would let a late message arrive before the test checks a map. */
const stepMs = 1

/** Simulated processes that each have the shared map "flags". */
export class MapDeployment extends SimulatedDeployment<SharedMap, SharedMapOptions> {
  constructor(options: SimulatedClusterOptions = {}) {
    super(({ gossip, config }) => createSharedMap(gossip, 'flags', config), {
      ...options,
      createsAppFirst: true,
      stepMs,
    })
  }

  /** Starts a process, and returns at the first moment at which its map is ready. */
  join(host: string, options?: SharedMapOptions, node?: NodeOptions): SharedMap {
    const map = this.start(host, options, node)
    this.untilSync(() => map.isReady)
    return map
  }

  /** Joins the processes one after the other, and lets them meet. */
  joinAll<const N extends readonly string[]>(...hosts: N): { -readonly [I in keyof N]: SharedMap } {
    const maps = hosts.map((host) => this.join(host))
    this.cluster.advanceBy(2000)
    return maps as { -readonly [I in keyof N]: SharedMap }
  }

  /** A faster `until`, for a condition that depends on no promise. */
  untilSync(condition: () => boolean): void {
    const elapsedMs = this.cluster.runUntil(condition, 60_000, stepMs)
    if (elapsedMs === undefined) throw new Error(`this condition is still false after 60 s: ${String(condition)}`)
  }
}

export const contentOf = (map: SharedMap): object => Object.fromEntries(map.entries())
