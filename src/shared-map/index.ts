/**
 * A map that all nodes share, for flags and configuration. Its values outlive the process that wrote them.
 *
 * @see docs/guides/shared-map.md
 * @module
 */
export { createSharedMap, ReplicationError } from './create-shared-map.js'
export type { ReplicatedOptions, SharedMap, SharedMapChange, SharedMapOptions } from './types.js'
