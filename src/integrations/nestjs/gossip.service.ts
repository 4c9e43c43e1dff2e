import type { AnyValues, Gossip } from '../../index.js'

/**
 * This process's node of the cluster, as applications inject it. It is the object that `createGossip` returns, so everything
 * in its documentation applies.
 *
 * @example
 * constructor(private readonly gossip: GossipService<{ load: number }>) {}
 */
export type GossipService<V extends object = AnyValues> = Gossip<V>

/** The injection token of the node. */
export const GossipService = function GossipService() {
  throw new Error('import GossipModule to inject GossipService')
} as unknown as abstract new () => Gossip
