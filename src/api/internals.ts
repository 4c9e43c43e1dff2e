// The only way in which features and integrations reach the hidden members of a node. `.dependency-cruiser.cjs` enforces that.
import type { GossipInstance } from './gossip.js'
import type { AnyValues, Gossip } from './types.js'

type InternalMember =
  | 'allKeys'
  | 'changedKeys$'
  | 'channels'
  | 'config'
  | 'monitoredDiagnostics$'
  | 'node'
  | 'rawUpdates$'
  | 'steps$'
  | 'trafficCounter'
  | 'visibleValue'

/** A node with the members that its public type leaves out. */
export type NodeInternals = Gossip<AnyValues> & Pick<GossipInstance<AnyValues>, InternalMember>

/** Every `Gossip` is a `GossipInstance`, because only `createGossip` and `SimulatedCluster` make nodes. */
export const internalsOf = (gossip: Pick<Gossip, 'namespace'>): NodeInternals => gossip as NodeInternals
