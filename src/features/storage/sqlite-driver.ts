import { ConfigError } from '../../gossip/index.js'
import { reasonOf, show, showRedacted } from '../../lib/show.js'

/** A `node:sqlite` `DatabaseSync` or a better-sqlite3 `Database`. Only the methods the store uses are listed. */
export interface SqliteDatabase {
  exec(sql: string): unknown
  prepare(sql: string): { all(...values: (string | number | null)[]): unknown[] }
}

export type SqliteFile = SqliteDatabase & { close(): unknown }

/** Opens or creates a file with `node:sqlite`. Throws a `ConfigError` on failure. */
export const openSqlite = (path: string): SqliteFile => {
  try {
    // A static import would also load the module for applications that only use PostgreSQL.
    const { DatabaseSync } = process.getBuiltinModule('node:sqlite')
    return new DatabaseSync(path)
  } catch (cause) {
    const shown = /^[./]/.test(path) ? show(path) : showRedacted(path) // anything else may be a connection string
    throw new ConfigError(`sqliteStore cannot open ${shown}: ${reasonOf(cause)}`, { cause })
  }
}
