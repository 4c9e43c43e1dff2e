import type { Observable } from 'rxjs'
import type { Gossip } from '../../index.js'
import type { CommandCounter } from '../client/command-counter.js'
import type { EntityReport } from './entity-status.js'

/** Lets the metrics and the inspector find a node's entity types without importing the implementation of entities. */
export interface EntityTypeRegistry {
  /** A counter outlives the `close` of its entities, so its totals only rise. */
  readonly counters: Map<string, CommandCounter>
  /** Contains only the types that have not been closed. */
  readonly lookUps: Map<string, { report$(id: string): Observable<EntityReport> }>
}

const registries = new WeakMap<Gossip, EntityTypeRegistry>()

export const registryOf = (gossip: Gossip): EntityTypeRegistry => {
  const registry = registries.get(gossip) ?? { counters: new Map(), lookUps: new Map() }
  registries.set(gossip, registry)
  return registry
}
