/**
 * Entities: state that lives on one process for each id, changes by commands, and moves when processes come and go.
 *
 * @see docs/guides/entities.md
 * @module
 */
export { createEntities } from './create-entities.js'
export { EntityError, Refusal } from './errors.js'
export { replicatedMemory, type ReplicatedMemory, type ReplicatedMemoryOptions } from './replicated-memory.js'
export type * from './types.js'
