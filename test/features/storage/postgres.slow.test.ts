import { ConfigError } from 'grapevine-rx'
import { postgresStore, RowRefusedError, type SqlStore, type Store, type StoreWrite } from 'grapevine-rx/storage'
import { checkStore } from 'grapevine-rx/testing'
import pg from 'pg'
import postgres from 'postgres'
import { blockWith } from '../../docs/support.js'
import { usesOldestVersions } from '../../support/ci.js'
import { reservePorts } from '../../support/ports.js'
import { drivers, endPools, poolOfGuide } from '../../support/postgres-pools.js'
import { PostgresServer, startPgBouncer } from '../../support/postgres-server.js'
import type { RunningProcess } from '../../support/processes.js'

jest.setTimeout(60_000)

const lockNotAvailable = '55P03'

let ports: Record<'PostgreSQL' | 'PgBouncer' | 'closed', number>
let server: PostgresServer
let pgBouncer: RunningProcess
let admin: pg.Client

const urlOf = (target: keyof typeof ports, role = 'postgres'): string =>
  `postgresql://${role}@127.0.0.1:${ports[target]}/postgres`

const write = (id: string, expectedVersion = 0, state = '1'): StoreWrite => ({
  id,
  expectedVersion,
  version: expectedVersion + 1,
  state,
  meta: '{}',
})

const dropTables = () => admin.query('DROP SCHEMA IF EXISTS grapevine CASCADE')

const beforeEachInsert = (statement: string) =>
  admin.query(`
    CREATE FUNCTION grapevine.fault() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN ${statement}; RETURN NEW; END';
    CREATE TRIGGER fault BEFORE INSERT ON grapevine.rows FOR EACH ROW EXECUTE FUNCTION grapevine.fault()`)

type Plan = Record<'Shared Hit Blocks' | 'Shared Read Blocks', number>

/** Runs a store call under EXPLAIN ANALYZE, and returns the query plan of its first statement. */
const planOf = async (call: (store: Store) => unknown): Promise<Plan> => {
  const plans: Plan[] = []
  const query = async (text: string, values?: unknown[]) => {
    const explain = `EXPLAIN (ANALYZE, BUFFERS, FORMAT JSON) ${text}`
    const { rows } = await admin.query<{ 'QUERY PLAN': [{ Plan: Plan }] }>(explain, values)
    plans.push(rows[0]!['QUERY PLAN'][0].Plan)
    return { rows: [] }
  }
  await call(postgresStore({ query }))
  return plans[0]!
}

const pagesOf = (plan: Plan): number => plan['Shared Hit Blocks'] + plan['Shared Read Blocks']

beforeAll(async () => {
  const port = await reservePorts()
  ports = { PostgreSQL: port, PgBouncer: port + 1, closed: port + 2 }
  server = new PostgresServer({ port })
  await server.start()
  pgBouncer = await startPgBouncer(server, ports.PgBouncer)
  admin = new pg.Client(server.connectionString)
  await admin.connect()
  // With this `extra_float_digits` setting, the server would round a version if the store read it as a float.
  await admin.query(`
    ALTER ROLE postgres SET extra_float_digits = 0;
    CREATE ROLE app LOGIN;
    CREATE ROLE isolated LOGIN SUPERUSER;
    ALTER ROLE isolated SET default_transaction_isolation = serializable`)
})

afterEach(async () => {
  await endPools()
  await dropTables()
})

afterAll(async () => {
  await admin.end()
  await pgBouncer.end('SIGKILL')
  await server.remove()
})

describe.each(drivers)('postgresStore with the %s driver', (driver) => {
  const storeAt = (...address: Parameters<typeof urlOf>): SqlStore =>
    postgresStore(poolOfGuide(driver, urlOf(...address)))

  test.each(['PostgreSQL', 'PgBouncer'] as const)('passes checkStore on %s', (target) =>
    expect(checkStore(storeAt(target))).resolves.toBe(undefined),
  )

  describe('during setUp', () => {
    test.each([
      ['PostgreSQL', 'postgres'],
      ['PostgreSQL', 'isolated'],
      ['PgBouncer', 'postgres'],
    ] as const)('tolerates concurrent calls on several connections to %s as the %s role', async (target, role) => {
      const store = storeAt(target, role)
      for (let round = 0; round < 3; round++) {
        await dropTables()
        await Promise.all(Array.from({ length: 6 }, () => store.setUp()))
        expect(await store.save('any', [write('a')])).toEqual(['a'])
      }
    })

    test('needs only the privileges listed in the guide once an operator has run setUpSql', async () => {
      const store = storeAt('PostgreSQL', 'app')
      await expect(store.setUp()).rejects.toMatchObject({
        code: 'CONFIG',
        message: expect.stringContaining('setUpSql') as string,
      })
      for (let i = 0; i < 2; i++) await admin.query(store.setUpSql)
      for (const start of ['GRANT', 'ALTER ROLE']) await admin.query(blockWith('docs/guides/database.md', start))
      await expect(checkStore(store)).resolves.toBe(undefined)
    })

    test('keeps schemas separate, and preserves existing rows', async () => {
      const store = storeAt('PostgreSQL')
      const other = postgresStore(poolOfGuide(driver, urlOf('PostgreSQL')), { schema: `Staging-${driver}` })
      await other.setUp()
      await other.save('kept', [write('a')])
      await Promise.all([store.setUp(), other.setUp()])
      expect([await store.list('kept'), await other.list('kept')]).toEqual([[], ['a']])
    })
  })

  describe('and existing tables', () => {
    let store: SqlStore

    beforeEach(async () => {
      store = storeAt('PostgreSQL')
      await store.setUp()
      await store.save('any', [write('a'), write('b')])
    })

    test('rejects a newer schema version in setUp, naming the schema', async () => {
      await admin.query('CREATE OR REPLACE VIEW grapevine.schema_version AS SELECT 2 AS version')
      await expect(store.setUp()).rejects.toThrow(/the schema "grapevine" uses version 2 .* only version 1/)
    })

    test.each(['TRUNCATE', 'DROP TABLE'])('starts empty after running %s on all tables', async (statement) => {
      const { rows } = await admin.query<{ tablename: string }>(
        `SELECT * FROM pg_tables WHERE schemaname = 'grapevine'`,
      )
      for (const { tablename } of rows) await admin.query(`${statement} grapevine.${tablename}`)
      await store.setUp()
      expect(await store.save('any', [write('a')])).toEqual(['a'])
    })

    test("doesn't insert a row while the table has no primary key", async () => {
      await admin.query('ALTER TABLE grapevine.rows DROP CONSTRAINT rows_pkey')
      await expect(store.save('any', [write('a')])).rejects.toThrow(RowRefusedError)
    })

    test('skips a row locked by an open transaction, and times out an insert that waits for it', async () => {
      await admin.query(`BEGIN; UPDATE grapevine.rows SET state = '7' WHERE id = 'a'`)
      expect(await store.save('any', [write('a', 1), write('b', 1)])).toEqual(['b'])
      expect(await store.save('any', [write('a', 1)])).toEqual([])
      await expect(store.save('any', [write('a')])).rejects.toMatchObject({ code: lockNotAvailable })
      await admin.query('ROLLBACK')
    })

    test.each([
      { error: 'check_violation', isPermanent: true },
      { error: 'invalid_text_representation', isPermanent: true },
      { error: 'program_limit_exceeded', isPermanent: false }, // the code of a transaction ID wraparound
      { error: 'raise_exception', isPermanent: true },
      { error: 'disk_full', isPermanent: false },
    ])(
      'writes nothing when a save hits $error, and tells permanent errors from retryable ones',
      async ({ error, isPermanent }) => {
        await beforeEachInsert(`RAISE ${error}`)
        const save = Promise.resolve(store.save('any', [write('a', 1), write('c')]))
        await expect(save).rejects.toThrow(error)
        expect(await save.catch((thrown: unknown) => thrown instanceof RowRefusedError)).toBe(isPermanent)
        expect(await store.load('any', ['a', 'c'])).toMatchObject([{ id: 'a', version: 1 }])
      },
    )

    test('treats a serialization failure as a lost race', async () => {
      await beforeEachInsert('RAISE serialization_failure')
      expect(await store.save('any', [write('a', 1), write('c')])).toEqual([])
      expect(await store.load('any', ['a', 'c'])).toMatchObject([{ id: 'a', version: 1 }])
    })

    test('treats a connection lost during a save as retryable', async () => {
      await beforeEachInsert('PERFORM pg_terminate_backend(pg_backend_pid()), pg_sleep(10)')
      await expect(store.save('any', [write('c')])).rejects.not.toBeInstanceOf(RowRefusedError)
    })
  })

  test("treats a save that can't connect as retryable", () =>
    expect(storeAt('closed').save('any', [write('a')])).rejects.not.toBeInstanceOf(RowRefusedError))
})

test('postgresStore rejects a single connection, because it may be in a transaction', async () => {
  const sql = postgres(server.connectionString)
  expect(() => postgresStore(admin)).toThrow(ConfigError)
  expect(() => postgresStore(sql)).not.toThrow()
  await expect(sql.begin((transaction) => postgresStore(transaction))).rejects.toThrow(ConfigError)
  await sql.end()
})

test('postgresStore rejects a postgres.js client with query_timeout, which would cancel the wait for a standby', () => {
  expect(() => postgresStore(postgres(server.connectionString, { query_timeout: 5 }))).toThrow('"query_timeout"')
})

test('postgresStore works with postgres.js if it has not fetched the array types', async () => {
  const connect = usesOldestVersions ? jest.requireActual<typeof postgres>('postgres-3') : postgres
  const sql = connect(urlOf('PostgreSQL'), { fetch_types: false })
  const store = postgresStore(sql)
  const ids = ['NULL', 'a,b', '{"}', '\\', ' ']
  try {
    await checkStore(store)
    const writes = ids.map((id) => ({ ...write(id), state: id === 'NULL' ? null : JSON.stringify(id) }))
    await store.save('any', writes)
    expect(await store.load('any', ids)).toMatchObject(writes.map(({ id, state }) => ({ id, state })))
  } finally {
    await sql.end()
  }
})

test('setUp rejects PostgreSQL 11', async () => {
  const query = async () => ({ rows: [{ version: '11.22 (Debian 11.22-1)', encoding: 'UTF8' }] })
  await expect(postgresStore({ query }).setUp()).rejects.toThrow(/needs PostgreSQL 12 or later, not 11.22/)
})

test("setUp rejects a database whose encoding can't represent all strings", async () => {
  const storeWith = async (encoding: string): Promise<SqlStore> => {
    await admin.query(`CREATE DATABASE "${encoding}" TEMPLATE template0 ENCODING '${encoding}'`)
    return postgresStore(poolOfGuide('pg', new URL(encoding, urlOf('PostgreSQL')).href))
  }
  const refused = (await storeWith('WIN1252')).setUp()
  await expect(refused).rejects.toThrow(ConfigError)
  await expect(refused).rejects.toThrow('encoding is "WIN1252"')
  await expect(checkStore(await storeWith('SQL_ASCII'))).resolves.toBe(undefined)
})

describe('PostgreSQL reads only a few pages per row in load and save', () => {
  const batchSize = 16
  const writes = (length: number, expectedVersion: number): StoreWrite[] =>
    Array.from({ length }, (_, i) => write(`id-${i}`, expectedVersion, `"${'x'.repeat(200)}"`))

  const pagesPerRow = async (call: (store: Store) => unknown): Promise<number> =>
    pagesOf(await planOf(call)) / batchSize

  test.each(['analyzed', 'new'])('when the rows\' type is "%s"', async (type) => {
    const store = postgresStore(poolOfGuide('pg', server.connectionString))
    await store.setUp()
    await admin.query('ALTER TABLE grapevine.rows SET (autovacuum_enabled = false)')
    await store.save('analyzed', writes(5000, 0))
    await admin.query('ANALYZE grapevine.rows')
    await store.save('new', writes(3000, 0))
    const batch = writes(batchSize, 1)
    const ids = batch.map(({ id }) => id)
    expect(await pagesPerRow((one) => one.load(type, ids))).toBeLessThan(5)
    expect(await pagesPerRow((one) => one.save(type, batch))).toBeLessThan(25)
  })
})
