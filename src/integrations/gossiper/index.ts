/**
 * A compatibility layer that provides the npm `grapevine` 1.x API.
 *
 * @see docs/guides/migration.md
 * @module
 */
export { Gossiper, type GossiperEvents } from './gossiper.js'
export type { ClusterEvents, PeerState } from './peers.js'
export type { GossiperOptions } from './options.js'
