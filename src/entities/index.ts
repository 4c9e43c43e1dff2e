/**
 * Entities: state that lives on one process for each id, has a backup on another, and moves when processes come and go.
 *
 * @see docs/guides/entities.md
 * @module
 */
export { createEntities } from './create-entities.js'
export { EntityError } from './types.js'
export type * from './types.js'
