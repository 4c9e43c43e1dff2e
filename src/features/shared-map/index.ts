/**
 * A map shared by all nodes, for feature flags and configuration. Values outlive the process that wrote them.
 *
 * @see docs/guides/shared-map.md
 * @module
 */
export { createSharedMap } from './create-shared-map.js'
export { ReplicationError } from './replicated.js'
export type * from './types.js'
