// Runs each statement of the page on PostgreSQL, beside a running application.
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { execa } from 'execa'
import { createGossip, type Gossip } from 'grapevine-rx'
import { type Commands, createEntities, Refusal } from 'grapevine-rx/entities'
import { postgresStore } from 'grapevine-rx/storage'
import { defer, first, firstValueFrom, repeat, timeout } from 'rxjs'
import { endPools, poolOfGuide } from '../../support/postgres-pools.js'
import { usePostgres } from '../../support/postgres.js'
import { blockWith } from '../support.js'

jest.setTimeout(60_000)

const page = 'docs/guides/sql.md'
const folder = mkdtempSync(join(tmpdir(), 'grapevine-rx-backup-'))
const { admin, connectionString } = usePostgres(`
  CREATE TABLE customers (name, phone) AS VALUES ('ada', '555');
  CREATE TABLE old_orders (id, customer, status, cents) AS VALUES (3, 'eve', 'overdue', 700)`)

const unpaid = { customer: 'ada', status: 'unpaid', cents: 500 }
type Order = typeof unpaid

const commands = {
  place: (_, order: Order) => ({ state: order, reply: order }),
  cancel: (order) => ({ state: { ...order, status: 'canceled' } }),
  remind: ({ customer }) => ({ events: [{ kind: 'mail' as const, customer }] }),
  erase: () => ({ delete: true }),
} satisfies Commands<Order>

let gossip: Gossip
let orders: Awaited<ReturnType<typeof start>>

const start = async () => {
  gossip = createGossip({ cluster: 'shop', host: '127.0.0.1', port: 0 })
  const entities = createEntities(gossip, 'order', {
    store: postgresStore(poolOfGuide('pg', connectionString)),
    initial: unpaid,
    commands,
    timers: { cancel: ({ status }) => (status === 'overdue' ? 1 : null) },
    onEvent: { mail: () => Promise.reject(new Refusal('BOUNCED', 'no such address')) },
    timeoutMs: 4000,
  })
  await gossip.start()
  await entities.ready()
  return entities
}

const runSql = (text: string) => admin.query<Record<string, string>>(blockWith(page, text))

const runShell = (text: string) =>
  execa('sh', ['-c', blockWith(page, text)], { cwd: folder, env: { DATABASE_URL: connectionString } })

const untilRowCount = (count: number, condition: string): Promise<unknown> =>
  firstValueFrom(
    defer(() => admin.query(`SELECT FROM grapevine.rows WHERE ${condition}`)).pipe(
      repeat({ delay: 50 }),
      first(({ rowCount }) => rowCount === count),
      timeout(30_000),
    ),
  )

beforeEach(async () => {
  orders = await start()
  await orders.dispatch('1', 'place', unpaid)
  await orders.dispatch('2', 'place', { ...unpaid, customer: 'bob' })
  await orders.dispatch('2', 'erase')
  await runSql('CREATE VIEW')
})

afterEach(async () => {
  await gossip.stop()
  await endPools()
  await admin.query('DROP SCHEMA grapevine CASCADE')
})

afterAll(() => rmSync(folder, { recursive: true }))

test('the view shows the live orders, and the join finds them by the index', async () => {
  expect((await admin.query('TABLE orders')).rows).toEqual([{ id: '1', ...unpaid }])
  await runSql('CREATE INDEX')
  await admin.query(`
    INSERT INTO grapevine.rows (type, id, state, due_ms) SELECT 'order', i, '{}', NULL FROM generate_series(10, 5000) i;
    ANALYZE`)
  expect((await runSql('JOIN customers')).rows).toEqual([{ id: '1', phone: '555' }])
  const plan = await admin.query(`EXPLAIN ${blockWith(page, 'JOIN customers')}`)
  expect(JSON.stringify(plan.rows)).toContain('orders_by_status')
})

test('a command that violates a unique index fails with its name', async () => {
  await admin.query(`CREATE UNIQUE INDEX one_order ON grapevine.rows ((state->>'customer')) WHERE type = 'order'`)
  await expect(orders.dispatch('3', 'place', unpaid)).rejects.toThrow(/"one_order".*it was not applied/)
})

test('the backfill comes to an end, and the next command keeps its change', async () => {
  expect([await runSql('currency'), await runSql('currency')]).toMatchObject([{ rowCount: 1 }, { rowCount: 0 }])
  await orders.dispatch('1', 'cancel')
  expect(await orders.read('1')).toMatchObject({ status: 'canceled', currency: 'EUR' })
})

test('an imported entity fires its timer without a call', async () => {
  await runSql('old_orders')
  await untilRowCount(1, `state->>'status' = 'canceled'`)
  expect(await orders.read('3')).toEqual({ customer: 'eve', status: 'canceled', cents: 700 })
})

test('the erasure leaves only tombstones, which the purge removes after a week', async () => {
  await orders.dispatch('1', 'remind')
  await untilRowCount(1, `type LIKE '%dead-letters%'`)
  for (const { id, key } of (await runSql('dead-letters')).rows) {
    await orders.deadLetters.discard(key!)
    await orders.dispatch(id!, 'erase')
  }
  await untilRowCount(0, `concat(state, meta) LIKE '%customer%' OR due_ms IS NOT NULL`)
  expect(await runSql('DELETE')).toMatchObject({ rowCount: 0 })
  await admin.query(`UPDATE grapevine.rows SET version = 1, saved_at = now() - interval '8 days'`)
  expect(await runSql('DELETE')).toMatchObject({ rowCount: 3 }) // two orders and one dead letter
})

test('the backup can be restored into a database on which the application has run', async () => {
  await runShell('pg_dump')
  await orders.dispatch('1', 'cancel')
  await gossip.stop()
  await runShell('psql')
  orders = await start()
  expect(await orders.read('1')).toEqual(unpaid)
})
