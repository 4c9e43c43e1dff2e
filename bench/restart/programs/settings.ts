// The two setups from the guides: PostgreSQL for data and seeds, or in-memory data and a port range.
import { postgresStore, storeSeeds } from 'grapevine-rx/storage'

const { DATABASE_URL, GOSSIP_PORTS } = process.env

export const pool = DATABASE_URL ? new (await import('pg')).Pool({ connectionString: DATABASE_URL }) : undefined
export const store = pool && postgresStore(pool)

export const nodeOptions = {
  cluster: 'restart',
  port: GOSSIP_PORTS,
  seeds: store ? storeSeeds(store) : `127.0.0.1:${GOSSIP_PORTS}`,
}
