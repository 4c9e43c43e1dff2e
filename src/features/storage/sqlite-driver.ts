import { dirname, join } from 'node:path'
import { ConfigError } from '../../gossip/index.js'
import { reasonOf, showRedacted } from '../../lib/show.js'

/** The part of a `DatabaseSync` of `node:sqlite`, or of a `Database` of better-sqlite3, that the store uses. */
export interface SqliteDatabase {
  exec(sql: string): unknown
  prepare(sql: string): { all(...values: (string | number | null)[]): unknown[] }
}

export type SqliteFile = SqliteDatabase & { close(): unknown }

type Driver = new (path: string) => SqliteFile

/** Opens or creates a file with `node:sqlite`, or else with better-sqlite3. Throws a `ConfigError`. */
export const openSqlite = (path: string): SqliteFile => {
  const builtIn = process.getBuiltinModule('node:sqlite') as { DatabaseSync: Driver } | undefined
  const Database = builtIn?.DatabaseSync ?? loadBetterSqlite()
  try {
    return new Database(path)
  } catch (cause) {
    throw new ConfigError(`sqliteStore cannot open ${showRedacted(path)}: ${reasonOf(cause)}`, { cause })
  }
}

/** The package belongs to the application, so the search starts there. A bundler would fail on a plain import if it is missing. */
const loadBetterSqlite = (): Driver => {
  const load = process.getBuiltinModule('node:module').createRequire(join(process.cwd(), 'package.json'))
  const paths = [dirname(process.argv[1] ?? '.'), process.cwd()]
  try {
    return load(load.resolve('better-sqlite3', { paths })) as Driver
  } catch (cause) {
    const advice = 'use Node 22.13 or later, or run "npm install better-sqlite3@12"'
    throw new ConfigError(`sqliteStore finds neither node:sqlite nor better-sqlite3; ${advice}`, { cause })
  }
}
