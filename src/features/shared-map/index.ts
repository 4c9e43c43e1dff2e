/**
 * A map that all nodes share, for flags and configuration. Its values outlive the process that wrote them.
 *
 * @see docs/guides/shared-map.md
 * @module
 */
export { createSharedMap } from './create-shared-map.js'
export { ReplicationError } from './replicated.js'
export type * from './types.js'
