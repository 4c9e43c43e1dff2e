import { dirname, join } from 'node:path'
import { ConfigError } from '../../gossip/index.js'
import { reasonOf, show, showRedacted } from '../../lib/show.js'

/** A `node:sqlite` `DatabaseSync` or a better-sqlite3 `Database`. Only the methods the store uses are listed. */
export interface SqliteDatabase {
  exec(sql: string): unknown
  prepare(sql: string): { all(...values: (string | number | null)[]): unknown[] }
}

export type SqliteFile = SqliteDatabase & { close(): unknown }

type Driver = new (path: string) => SqliteFile

/** Opens or creates a file with `node:sqlite`, falling back to better-sqlite3. Throws a `ConfigError` on failure. */
export const openSqlite = (path: string): SqliteFile => {
  const builtIn = process.getBuiltinModule('node:sqlite') as { DatabaseSync: Driver } | undefined
  const Database = builtIn?.DatabaseSync ?? loadBetterSqlite()
  try {
    return new Database(path)
  } catch (cause) {
    const shown = /^[./]/.test(path) ? show(path) : showRedacted(path) // anything else may be a connection string
    throw new ConfigError(`sqliteStore cannot open ${shown}: ${reasonOf(cause)}`, { cause })
  }
}

/**
 * Resolves better-sqlite3 from the application's directory. A static import would break bundlers when it's not
 * installed.
 */
const loadBetterSqlite = (): Driver => {
  const load = process.getBuiltinModule('node:module').createRequire(join(process.cwd(), 'package.json'))
  const paths = [dirname(process.argv[1] ?? '.'), process.cwd()]
  try {
    return load(load.resolve('better-sqlite3', { paths })) as Driver
  } catch (cause) {
    const advice = 'use Node 22.13 or later, or run "npm install better-sqlite3@12"'
    throw new ConfigError(`sqliteStore cannot load node:sqlite or better-sqlite3; ${advice}`, { cause })
  }
}
