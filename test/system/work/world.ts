import { createMessages } from '../../../src/features/messages/index.js'
import { createPresence } from '../../../src/features/presence/index.js'
import { createSharedMap } from '../../../src/features/shared-map/index.js'
import type { Gossip } from '../../../src/gossip/index.js'
import { SimulatedCluster } from '../../../src/tools/testing/index.js'

const withFeatures = (gossip: Gossip) => ({
  gossip,
  messages: createMessages(gossip),
  presence: createPresence(gossip),
  map: createSharedMap(gossip, 'main'),
})

/** Starts two nodes that use each feature once. Operations run on `a`, and `b` receives them. */
export const newWorld = (seed: number) => {
  const cluster = new SimulatedCluster({ seed })
  const [a, b] = cluster.startMany(['a', 'b'])
  const world = { cluster, a: withFeatures(a), b: withFeatures(b) }
  cluster.advanceBy(5000)
  return world
}

export type World = ReturnType<typeof newWorld>

export const times = (count: number, action: (index: number) => unknown): void => {
  for (let index = 0; index < count; index++) action(index)
}

export const longTtl = { ttlMs: 3_600_000 }
