/**
 * Entities are virtual actors: each id has a state that one process owns and changes by commands. Each change is committed to a store.
 *
 * @see docs/guides/entities.md
 * @experimental
 * @module
 */
export { createEntities } from './create-entities.js'
export { EntityError, Refusal } from './errors.js'
export type { SchemaIssue } from '../../gossip/for-features.js'
export type * from './checked-options.js'
export type * from './types.js'
export type { DeadLetter, DeadLetters } from './dead-letter-types.js'
export type { RetryOptions } from '../common/retry.js'
export type { EntityTracing } from './tracing.js'
