/**
 * Stores: one database for entities, jobs, shared maps and seeds.
 *
 * @see docs/guides/entity-stores.md
 * @module
 */
export { type PostgresPool, postgresStore } from './postgres.js'
export { type SqliteDatabase, sqliteStore } from './sqlite.js'
export { NotSavedError, type SqlStore, type Store, type StoreRow, type StoreWrite } from './store.js'
