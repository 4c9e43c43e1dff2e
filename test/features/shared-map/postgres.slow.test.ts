import pg from 'pg'
import { createGossip } from '../../../src/gossip/index.js'
import { bucketOf } from '../../../src/features/shared-map/table/entry-table.js'
import { createSharedMap, type SharedMap } from '../../../src/features/shared-map/index.js'
import { postgresStore } from '../../../src/features/storage/index.js'
import { usePostgres } from '../../support/postgres.js'

const { connectionString } = usePostgres()

/** Calls `use` with the map of a standalone node, then stops the node without a handover. */
const withMap = async <T>(use: (map: SharedMap) => T | Promise<T>): Promise<T> => {
  const pool = new pg.Pool({ connectionString })
  const gossip = createGossip({ cluster: 'shop' })
  const map = createSharedMap(gossip, 'flags', { store: postgresStore(pool) })
  try {
    await gossip.start()
    await gossip.ready()
    return await use(map)
  } finally {
    await gossip.stop()
    await pool.end()
  }
}

test("PostgreSQL keeps three nodes' concurrent writes to the same rows, including NULs and lone surrogates", async () => {
  const entriesOf = (writer: string) => Array.from({ length: 2000 }, (_, i) => [`${writer}\0${i}`, '\ud800'] as const)
  const writers = ['a', 'b', 'c']
  const write = (writer: string) =>
    withMap((map) => {
      for (const [key, value] of entriesOf(writer)) map.set(key, value)
      return map.replicated({ timeoutMs: 30_000 })
    })
  await Promise.all(writers.map(write))
  expect(await withMap((map) => Object.fromEntries(map.entries()))).toEqual(
    Object.fromEntries(writers.flatMap(entriesOf)),
  )
}, 60_000)

test("a locked row doesn't delay saving other rows, and is saved promptly once it's unlocked", async () => {
  const operator = new pg.Client({ connectionString })
  await operator.connect()
  try {
    await withMap(async (map) => {
      map.set('locked', 1)
      await map.replicated()
      await operator.query('BEGIN')
      await operator.query('SELECT FROM grapevine.rows WHERE id = $1 FOR UPDATE', [String(bucketOf('locked'))])
      map.set('locked', 2)
      map.set('free', 2)
      await expect(map.replicated({ timeoutMs: 2000 })).rejects.toThrow('the store has not committed them')
      expect(await withMap((reader) => [reader.get('locked'), reader.get('free')])).toEqual([1, 2])
      await operator.query('ROLLBACK')
      await map.replicated({ timeoutMs: 2000 })
      expect(await withMap((reader) => reader.get('locked'))).toBe(2)
    })
  } finally {
    await operator.end()
  }
}, 60_000)
