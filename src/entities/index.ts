/**
 * Entities: state that lives on one process for each id, changes by commands, and moves when processes come and go.
 *
 * @see docs/guides/entities.md
 * @module
 */
export { createEntities } from './create-entities.js'
export { EntityError, Refusal } from './errors.js'
export type * from './types.js'
export { memoryStore } from '../storage/memory.js'
export { type PostgresPool, postgresStore } from '../storage/postgres.js'
export { type SqliteDatabase, sqliteStore } from '../storage/sqlite.js'
export { type Store, NotSavedError, type SqlStore, type StoreRow, type StoreWrite } from '../storage/store.js'
