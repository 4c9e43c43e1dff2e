// The recipe of docs/guides/entities.md against a real PostgreSQL. The cluster is simulated, so that entities become idle at once.
import { createEntities } from 'grapevine-rx/entities'
import { SimulatedCluster } from 'grapevine-rx/testing'
import pg from 'pg'
import { postgresStore } from '../../examples/entities/postgres-store.js'
import { read } from '../docs/support.js'
import { usePostgres } from '../support/postgres.js'

const guide = read('docs/guides/entities.md')
const { connectionString, admin } = usePostgres(/CREATE TABLE entities .*\)/.exec(guide)![0])
let pool: pg.Pool
beforeEach(() => {
  pool = new pg.Pool({ connectionString })
})
afterEach(() => pool.end())

/** Nodes with lists, to which a command adds its text. Virtual time stands still while the database answers. */
const startCluster = (type: string) => {
  const cluster = new SimulatedCluster({ link: { latencyMs: 1 } })
  const problems = new Set<string>()
  const start = (host: string) => {
    const gossip = cluster.start(host, { seeds: cluster.names })
    gossip.diagnostics$.subscribe(({ kind }) => kind === 'entities-store' && problems.add(kind))
    return createEntities(gossip, type, {
      initial: [] as readonly string[],
      reduce: (list, text: string) => ({ state: [...list, text], reply: [...list, text] }),
      idleMs: 10_000,
      ...postgresStore<readonly string[]>(pool, type),
    })
  }
  const advanceUntil = async (holds: () => boolean): Promise<void> => {
    while (!holds()) {
      if (pool.idleCount < pool.totalCount) await admin.query('SELECT pg_sleep(0.001)')
      else await cluster.advanceByAsync(50)
    }
  }
  const settle = async <T>(promise: Promise<T>): Promise<T> => {
    let isSettled = false
    void Promise.allSettled([promise]).then(() => {
      isSettled = true
    })
    await advanceUntil(() => isSettled)
    return promise
  }
  const advanceBy = (ms: number, endMs = cluster.scheduler.now() + ms) =>
    advanceUntil(() => cluster.scheduler.now() >= endMs)
  return { cluster, start, settle, advanceBy, problems }
}

test('the guide shows the tested recipe', () => {
  const recipe = read('examples/entities/postgres-store.ts')
  expect(guide).toContain(recipe.slice(recipe.indexOf('import')))
})

test('entities outlive a deploy with a crash, and then a stop of all processes', async () => {
  const { cluster, start, settle, advanceBy, problems } = startCluster('restarts')
  const ids = ['a', 'b', 'c', "d'); DROP TABLE entities; --"]
  const addToAll = (lists: ReturnType<typeof start>, text: string) =>
    settle(Promise.all(ids.map((id) => lists.dispatch(id, text))))
  const [a] = ['a', 'b', 'c'].map(start)
  await addToAll(a!, 'saved when idle')
  await advanceBy(20_000)
  expect((await admin.query(`SELECT id FROM entities WHERE type = 'restarts'`)).rowCount).toBe(ids.length)

  const d = start('d')
  await addToAll(d, 'a NUL: \0')
  await advanceBy(2000)
  cluster.leave('a')
  cluster.crash('b')
  await addToAll(d, 'saved by the last process')
  for (const host of 'cd') await settle(cluster.gossip(host).leave())
  const all = ['saved when idle', 'a NUL: \0', 'saved by the last process', 'loaded']
  expect([await addToAll(start('e'), 'loaded'), [...problems]]).toEqual([ids.map(() => all), []])
})

test('a late save does not overwrite a higher version, or an entity of another type', async () => {
  const rooms = postgresStore<number>(pool, 'room')
  const users = postgresStore<number>(pool, 'user')
  await rooms.save('x', { state: 2, version: 2 ** 40 })
  await rooms.save('x', { state: 1, version: 1 })
  expect([await rooms.load('x'), await users.load('x')]).toEqual([{ state: 2, version: 2 ** 40 }, undefined])
})

test('an id that PostgreSQL refuses fails its command with a report, and no other', async () => {
  const { start, settle, problems } = startCluster('refusals')
  const lists = start('a')
  await expect(settle(lists.dispatch('\0', 'x'))).rejects.toMatchObject({ code: 'LOAD_FAILED' })
  expect([await settle(lists.dispatch('a', 'x')), [...problems]]).toEqual([['x'], ['entities-store']])
})
