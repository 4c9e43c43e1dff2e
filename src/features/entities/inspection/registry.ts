import type { Observable } from 'rxjs'
import type { Gossip } from '../../../gossip/index.js'
import { memoizeByIdentity } from '../../common/memoize.js'
import type { CommandCounter } from '../client/command-counter.js'
import type { EntityReport } from './entity-status.js'
import type { DeadLetterQueue } from '../client/dead-letter-queue.js'
import type { EffectCounter } from '../runtime/outbox/effect-counter.js'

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

/** Lets the metrics and the inspector find a node's entity types without importing the implementation of entities. */
export const registryOf = memoizeByIdentity((_node: Gossip) => ({
  /** A counter outlives the `close` of its entities, so its totals only rise. */
  counters: new Map<string, CommandCounter>(),
  effectCounters: new Map<string, EffectCounter>(),
  openTypes: new Map<string, OpenType>(),
}))
