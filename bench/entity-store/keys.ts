import { randomUUID } from 'node:crypto'
import pg from 'pg'
import { createEntities } from '../../src/features/entities/index.js'
import { createGossip } from '../../src/gossip/index.js'
import { postgresStore } from '../../src/features/storage/index.js'
import { markdown, median } from '../lib/report.js'

const samples = 100

/** What a command with an idempotency key costs, by the keys that its entity has already. Each command has a save of its own. */
export const measureKeys = async (connectionString: string): Promise<string> => {
  const pool = new pg.Pool({ connectionString })
  const gossip = createGossip({ cluster: 'keys', host: '127.0.0.1', port: 0 })
  const counters = createEntities(gossip, 'counter', {
    store: postgresStore(pool, { schema: 'keys' }),
    initial: 0,
    commands: { add: (count) => ({ state: count + 1, reply: count + 1 }) },
  })
  await gossip.start()
  const rows: string[][] = []
  for (const keys of [100, 6000]) {
    const add = () => counters.dispatch(`${keys}`, 'add', undefined, { idempotencyKey: randomUUID() })
    for (let i = 0; i < keys; i += 100) await Promise.all(Array.from({ length: 100 }, add))
    const bytesBefore = await walPosition(pool)
    const waitsMs: number[] = []
    while (waitsMs.length < samples) {
      const startMs = performance.now()
      await add()
      waitsMs.push(performance.now() - startMs)
    }
    const kilobytes = ((await walPosition(pool)) - bytesBefore) / samples / 1000
    rows.push([keys.toLocaleString('en'), `${kilobytes.toFixed(0)} kB`, (1000 / median(waitsMs)).toFixed(0)])
  }
  await gossip.leave()
  await pool.end()
  return markdown(['idempotency keys of an entity', 'WAL for each save', 'saves a second'], rows)
}

const walPosition = async (pool: pg.Pool): Promise<number> => {
  const { rows } = await pool.query<{ bytes: string }>(`SELECT pg_current_wal_insert_lsn() - '0/0' AS bytes`)
  return Number(rows[0]!.bytes)
}
