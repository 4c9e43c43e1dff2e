// Tests against a real PostgreSQL server with a lagging standby, which has the store's tables and identity but none of
// the later commits.
import { createGossip, type Gossip } from 'grapevine-rx'
import { createJobs } from 'grapevine-rx/jobs'
import { createSharedMap, ReplicationError } from 'grapevine-rx/shared-map'
import { postgresStore } from 'grapevine-rx/storage'
import { checkStore } from 'grapevine-rx/testing'
import { filter, firstValueFrom } from 'rxjs'
import { rowTypeOf } from '../../../src/features/shared-map/persistence/bucket-rows.js'
import { queryOf } from '../../../src/features/storage/postgres-driver.js'
import { reservePorts } from '../../support/ports.js'
import { type Driver, drivers, endPools, poolOfGuide } from '../../support/postgres-pools.js'
import { PostgresServer, startPgpool } from '../../support/postgres-server.js'
import type { RunningProcess } from '../../support/processes.js'

jest.setTimeout(60_000)

let ports: Record<'primary' | 'standby' | 'pgpool', number>
let server: PostgresServer
let pgpool: RunningProcess
const nodes: Gossip[] = []

const poolAt = (target: keyof typeof ports, driver: Driver = 'pg') =>
  poolOfGuide(driver, `postgresql://postgres@127.0.0.1:${ports[target]}/postgres`)

const nodeAt = async (target: keyof typeof ports) => {
  const gossip = createGossip({ cluster: 'shop', host: '127.0.0.1', port: 0 })
  nodes.push(gossip)
  const store = postgresStore(poolAt(target))
  const node = { gossip, orders: createSharedMap(gossip, 'orders', { store }), jobs: createJobs(gossip, { store }) }
  await gossip.start()
  return node
}

beforeAll(async () => {
  const port = await reservePorts()
  ports = { primary: port, standby: port + 1, pgpool: port + 2 }
  server = new PostgresServer({ port })
  await server.start()
  const { gossip, orders, jobs } = await nodeAt('primary')
  await gossip.ready()
  await server.addLaggingStandby()
  orders.set('17', 'placed')
  await Promise.all([orders.replicated(), jobs.once('invoice', () => undefined)])
  pgpool = await startPgpool(server, ports.pgpool)
})

afterEach(async () => {
  await Promise.all(nodes.splice(0).map((gossip) => gossip.stop()))
  await endPools()
})

afterAll(async () => {
  await pgpool.end('SIGINT')
  await server.remove()
})

test('a process connected to a standby reports it, stays unready, and neither confirms writes nor repeats jobs', async () => {
  const { gossip, orders, jobs } = await nodeAt('standby')
  const report = firstValueFrom(gossip.diagnostics$.pipe(filter(({ kind }) => kind === 'store-failed')))
  const work = jest.fn()
  const run = jobs.once('invoice', work, { whileStarting: true })
  orders.set('17', 'canceled')
  // This timeout is longer than a node waits for its store before falling back to its peers.
  await expect(orders.replicated({ timeoutMs: 6000 })).rejects.toThrow(ReplicationError)
  expect((await report).message).toContain('is a standby')
  expect([gossip.status, orders.isReady, work.mock.calls]).toEqual(['starting', false, []])
  await Promise.all([expect(run).rejects.toThrow('closed'), gossip.stop()])
})

describe.each(drivers)('postgresStore with the %s driver', (driver) => {
  test('rejects setUp, load and list on a standby, even if no rows match', async () => {
    const store = postgresStore(poolAt('standby', driver))
    await expect(store.setUp()).rejects.toThrow('is a standby')
    await expect(store.load('order', ['17'])).rejects.toThrow('is a standby')
    await expect(store.list('order')).rejects.toThrow('is a standby')
  })

  test.each(['grapevine', `new-${driver}`])('passes checkStore behind pgpool-II with the schema %s', async (schema) => {
    const pool = poolAt('pgpool', driver)
    const balancedRead = await queryOf(pool)(`SELECT id FROM grapevine.rows WHERE type = '${rowTypeOf('orders')}'`)
    expect(balancedRead).toHaveLength(0)
    await expect(checkStore(postgresStore(pool, { schema }))).resolves.toBe(undefined)
  })
})
