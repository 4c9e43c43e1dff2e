import { postgresStore, sqliteStore } from 'grapevine-rx/storage'
import pg from 'pg'

const { DATABASE_URL, SQLITE_FILE = 'chat.db' } = process.env

const openPostgres = (connectionString: string) =>
  new pg.Pool({ connectionString, connectionTimeoutMillis: 5000, query_timeout: 10_000 })

/** SQLite works if all processes run on one machine. Otherwise, use PostgreSQL. */
export const store = DATABASE_URL ? postgresStore(openPostgres(DATABASE_URL)) : sqliteStore(SQLITE_FILE)
