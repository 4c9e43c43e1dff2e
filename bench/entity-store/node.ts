// One node with counters in PostgreSQL, in its own process. `main.ts` calls its commands.
import pg from 'pg'
import { createEntities } from '../../src/features/entities/index.js'
import { postgresStore } from '../../src/features/storage/index.js'
import { createGossip } from '../../src/gossip/index.js'
import { serve } from '../lib/commands.js'

export type System = 'entities' | 'by hand'

/** Keeps `width` commands in flight, for random ids among the first `ids`. */
export interface Load {
  readonly width: number
  readonly ids: number
  readonly durationMs: number
}

const host = '127.0.0.1'
const initial = { count: 0, note: 'x'.repeat(200) }
const add = (state: typeof initial) => ({ state: { ...state, count: state.count + 1 }, reply: state.count + 1 })
const systems = {} as Record<System, (id: string) => Promise<number>>

/** What a user would write instead. Its rows exist already, which spares it a statement. */
const addByHand = async (pool: pg.Pool, id: string): Promise<number> => {
  const client = await pool.connect()
  try {
    await client.query('BEGIN')
    const { rows } = await client.query<{ state: typeof initial }>('SELECT state FROM plain WHERE id = $1 FOR UPDATE', [
      id,
    ])
    const { state, reply } = add(rows[0]!.state)
    await client.query('UPDATE plain SET state = $2 WHERE id = $1', [id, JSON.stringify(state)])
    await client.query('COMMIT')
    return reply
  } finally {
    client.release()
  }
}

const commands = {
  /** Resolves with the address of the node. */
  async start(seeds: readonly string[], key: string, connectionString: string): Promise<string> {
    const pool = new pg.Pool({ connectionString, max: 10, idleTimeoutMillis: 0 })
    const store = postgresStore(pool)
    await pool.query('CREATE TABLE IF NOT EXISTS plain (id text PRIMARY KEY, state json)')
    const fill = `INSERT INTO plain SELECT 'key-' || i, $1 FROM generate_series(0, 999) i ON CONFLICT DO NOTHING`
    await pool.query(fill, [JSON.stringify(initial)])
    const gossip = createGossip({ cluster: 'bench', host, port: 0, seeds, encryptionKeys: [key] })
    const counters = createEntities(gossip, 'counter', { initial, commands: { add }, store })
    systems.entities = (id) => counters.dispatch(id, 'add')
    systems['by hand'] = (id) => addByHand(pool, id)
    await gossip.start()
    await counters.ready()
    return `${host}:${gossip.address.port}`
  },

  /** Resolves with the time of each command, and of all. */
  async load(system: System, { width, ids, durationMs }: Load): Promise<{ waitsMs: number[]; totalMs: number }> {
    const startMs = performance.now()
    const waitsMs: number[] = []
    const loop = async (): Promise<void> => {
      while (performance.now() - startMs < durationMs) {
        const sentMs = performance.now()
        await systems[system](`key-${Math.floor(Math.random() * ids)}`)
        waitsMs.push(performance.now() - sentMs)
      }
    }
    await Promise.all(Array.from({ length: width }, loop))
    return { waitsMs, totalMs: performance.now() - startMs }
  },
}

export type Commands = typeof commands

serve(commands)
