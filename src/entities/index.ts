/**
 * Entities: state that lives on one process for each id, changes by commands, and moves when processes come and go.
 *
 * @see docs/guides/entities.md
 * @module
 */
export { createEntities } from './create-entities.js'
export { EntityError, Refusal } from './errors.js'
export type * from './types.js'
export { memoryStore } from './stores/memory.js'
export { type PostgresPool, postgresStore } from './stores/postgres.js'
export { type SqliteDatabase, sqliteStore } from './stores/sqlite.js'
export { type EntityStore, NotSavedError, type SqlEntityStore, type StoreRow, type StoreWrite } from './stores/store.js'
