import { postgresStore, type SqliteDatabase, sqliteStore } from 'grapevine-rx/storage'
import { createRequire } from 'node:module'
import pg from 'pg'

const { DATABASE_URL, SQLITE_FILE = 'auction.db' } = process.env

/** Node 20 has no node:sqlite. */
const openSqlite = () => {
  const require = createRequire(import.meta.url)
  const sqlite = process.getBuiltinModule('node:sqlite') as { DatabaseSync: unknown } | undefined
  const Database = (sqlite?.DatabaseSync ?? require('better-sqlite3')) as new (file: string) => SqliteDatabase
  return new Database(SQLITE_FILE)
}

const openPostgres = (connectionString: string) =>
  new pg.Pool({ connectionString, connectionTimeoutMillis: 5000, query_timeout: 5000 })

/** The connection ends with the process, because the entities need it until the node has left. */
export const store = DATABASE_URL ? postgresStore(openPostgres(DATABASE_URL)) : sqliteStore(openSqlite())
