import type { Observable } from 'rxjs'
import type { Gossip } from '../../index.js'
import type { CommandCounter } from '../client/command-counter.js'
import type { EntityReport } from './entity-status.js'

/** What the metrics and the inspector find of the entities of a node, by type. They need not load the code of entities for that. */
export interface Registry {
  /** A counter outlives the `close` of its entities, so its totals only rise. */
  readonly counters: Map<string, CommandCounter>
  /** Of the types that are open. */
  readonly lookUps: Map<string, { report$(id: string): Observable<EntityReport> }>
}

const registries = new WeakMap<Gossip, Registry>()

export const registryOf = (gossip: Gossip): Registry => {
  const registry = registries.get(gossip) ?? { counters: new Map(), lookUps: new Map() }
  registries.set(gossip, registry)
  return registry
}
