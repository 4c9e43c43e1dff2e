import { createSharedMap } from '../../../src/features/shared-map/index.js'
import { postgresStore } from '../../../src/features/storage/index.js'
import { createGossip } from '../../../src/gossip/index.js'

/** What would be left of a shared map if all processes ended now. A node without peers reads it from the database. */
export const storedMap = async <V>(
  connectionString: string,
  cluster: string,
  name: string,
): Promise<ReadonlyMap<string, V>> => {
  const { default: pg } = await import('pg') // the fast tests load this file for the flags of the chaos test, and lack that package
  const pool = new pg.Pool({ connectionString, connectionTimeoutMillis: 5000, query_timeout: 10_000 })
  const gossip = createGossip({ cluster, port: 0 })
  const map = createSharedMap<Record<string, V>>(gossip, name, { store: postgresStore(pool) })
  try {
    await gossip.start()
    await map.ready()
    return map.entries()
  } finally {
    await gossip.leave()
    await pool.end()
  }
}
