// The hidden members of a node, for the feed and the recorder. Features use `host.ts`.
import type { GossipInstance } from './gossip.js'
import type { AnyValues, Gossip } from './contract/types.js'

type InternalMember = 'changedKeys$' | 'config' | 'decode' | 'node' | 'revealedPeers$' | 'steps$'

export type NodeInternals = Gossip<AnyValues> & Pick<GossipInstance<AnyValues>, InternalMember>

/** Every `Gossip` is a `GossipInstance`, because only `createGossip` and `SimulatedCluster` make nodes. */
export const internalsOf = (gossip: Pick<Gossip, 'namespace'>): NodeInternals => gossip as NodeInternals
