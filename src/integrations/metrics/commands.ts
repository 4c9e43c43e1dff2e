import { registryOf } from '../../features/entities/inspection/registry.js'
import type { Gossip } from '../../gossip/index.js'

/** The totals of each command of each type of entities that a node has, or has had. */
export const commandsOf = (gossip: Gossip) =>
  [...registryOf(gossip).counters].flatMap(([type, { byName }]) =>
    [...byName].map(([name, { results, durationMs }]) => ({ type, name, results: { ...results }, durationMs })),
  )
