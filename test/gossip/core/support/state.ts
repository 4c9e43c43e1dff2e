import type { SchedulerLike } from 'rxjs'
import { mergeDelta } from '../../../../src/gossip/core/replication/merge.js'
import type { CoreDiagnostic } from '../../../../src/gossip/core/state/events.js'
import type { Delta } from '../../../../src/gossip/core/state/messages/message.js'
import { initialState, type NodeState } from '../../../../src/gossip/core/state/node-state.js'
import type { Replica } from '../../../../src/gossip/core/state/peers/replica.js'
import type { Settings } from '../../../../src/gossip/core/state/settings.js'
import { seededRandom } from '../../../../src/lib/random.js'
import { createNodeState, type NodeStateOptions } from '../../../../src/gossip/protocol/index.js'
import { delta } from './make.js'

/** Creates the state for a node named `me`, whose clocks follow the scheduler. */
export const stateOn = (scheduler: SchedulerLike, options: Partial<NodeStateOptions> = {}, seed = 1): NodeState =>
  createNodeState(
    { cluster: 'test', name: 'me', host: 'me', port: 1, ...options },
    scheduler,
    seededRandom(seed),
  ) as NodeState

/**
 * Like `stateOn`, but accepts settings that the public options don't allow, such as timeouts short enough for a marble
 * diagram. Request IDs start at 1.
 */
export const stateWith = (scheduler: SchedulerLike, changed: Partial<Settings> = {}, seed = 1): NodeState => {
  const { settings, sizes, random, now, own } = stateOn(scheduler, {}, seed)
  const identity = { name: own.name, address: own.address, generation: own.generation, seeds: [] }
  const state = initialState({ settings: { ...settings, ...changed }, sizes, random, now }, identity)
  state.requests.last = 0
  return state
}

/** Adds a peer by merging a delta from it, and returns its replica. */
export const meet = (state: NodeState, name: string, parts: Partial<Delta> = {}): Replica => {
  mergeDelta(state, delta({ name, ...parts }), name)
  return state.peers.get(name)!
}

/** Drains the journal and returns the diagnostics that it contained. */
export const takeDiagnostics = ({ journal }: NodeState): CoreDiagnostic<string>[] =>
  journal.take().flatMap((effect) => (effect.kind === 'diagnostic' ? [effect.diagnostic] : []))
