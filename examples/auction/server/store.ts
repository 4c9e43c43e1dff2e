import { postgresStore, sqliteStore } from 'grapevine-rx/storage'
import pg from 'pg'

const { DATABASE_URL, SQLITE_FILE = 'auction.db' } = process.env

const openPostgres = (connectionString: string) =>
  new pg.Pool({ connectionString, connectionTimeoutMillis: 5000, query_timeout: 10_000 })

/** The connection ends with the process, because the entities need it until the node has left. */
export const store = DATABASE_URL ? postgresStore(openPostgres(DATABASE_URL)) : sqliteStore(SQLITE_FILE)
