import type { Observable } from 'rxjs'
import type { Gossip } from '../../../gossip/index.js'
import { memoizeByIdentity } from '../../common/memoize.js'
import type { CommandCounter } from '../client/command-counter.js'
import type { EntityReport } from './entity-status.js'
import type { DeadLetterQueue } from '../client/dead-letter-queue.js'
import type { EffectCounter } from '../runtime/outbox/effect-counter.js'

/** Lets the metrics and the inspector find a node's entity types without importing the implementation of entities. */
export interface EntityTypeRegistry {
  /** A counter outlives the `close` of its entities, so its totals only rise. */
  readonly counters: Map<string, CommandCounter>
  readonly effectCounters: Map<string, EffectCounter>
  readonly openTypes: Map<string, OpenType>
}

/** An entity type that has not been closed. */
export interface OpenType {
  readonly lookUp: { report$(id: string): Observable<EntityReport> }
  readonly handlerConcurrency: number
  readonly deadLetters: Pick<DeadLetterQueue, 'list' | 'find' | 'retry' | 'discard'>
  /**
   * For how long the oldest waiting event and timer have been due, or 0. An event that waits for a retry is due at the
   * time of that retry. Each node sees only a part of the entities, so take the maximum over all nodes.
   */
  oldestAges(): { readonly eventMs: number; readonly timerMs: number }
}

export const registryOf = memoizeByIdentity<Gossip, EntityTypeRegistry>(() => ({
  counters: new Map(),
  effectCounters: new Map(),
  openTypes: new Map(),
}))
