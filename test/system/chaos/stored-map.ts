import { createSharedMap } from '../../../src/features/shared-map/index.js'
import { postgresStore } from '../../../src/features/storage/index.js'
import { createGossip } from '../../../src/gossip/index.js'

/**
 * Returns the entries of a shared map that would survive if every process stopped now, by loading it from the database
 * on a node with no peers.
 */
export const storedMap = async <V>(
  connectionString: string,
  cluster: string,
  name: string,
): Promise<ReadonlyMap<string, V>> => {
  const { default: pg } = await import('pg') // lazy, because the fast tests load this file for `parseFlags` but don't have pg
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
