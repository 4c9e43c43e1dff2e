// The only way in which features and integrations reach the hidden members of a node. `.dependency-cruiser.cjs` enforces that.
import type { GossipInstance } from './gossip.js'
import type { AnyValues, Gossip, Namespace } from './types.js'

type InternalMember =
  | 'allKeys'
  | 'changedKeys$'
  | 'channels'
  | 'config'
  | 'monitoredDiagnostics$'
  | 'node'
  | 'steps$'
  | 'ticks$'
  | 'trafficCounter'
  | 'visibleValue'

/** A node with the members that its public type leaves out. */
export type NodeInternals = Gossip<AnyValues> & Pick<GossipInstance<AnyValues>, InternalMember>

/** Every `Gossip` is a `GossipInstance`, because only `createGossip` and `SimulatedCluster` make nodes. */
export const internalsOf = (gossip: Pick<Gossip, 'namespace'>): NodeInternals => gossip as NodeInternals

/**
 * The `updates$` of a node or a namespace, for a feature that reads the state and follows the membership by itself. It has no initial
 * values, and no `expired` for the values of a process that is gone.
 *
 * A filter of `updates$` would not do: its updates may wait for a large batch, while these arrive in the step that causes them.
 */
export const liveUpdatesOf$ = (keys: Pick<Namespace, 'updates$'>): Namespace['updates$'] =>
  (keys as Pick<GossipInstance<AnyValues>, 'updates$' | 'liveUpdates$'>).liveUpdates$
