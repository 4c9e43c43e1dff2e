// A real PostgreSQL whose standby has the tables and the identity of the store, but no later commit.
import { createGossip, type Gossip } from 'grapevine-rx'
import { createEntities } from 'grapevine-rx/entities'
import { postgresStore } from 'grapevine-rx/storage'
import { checkStore } from 'grapevine-rx/testing'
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

const ordersAt = async (target: keyof typeof ports) => {
  const gossip = createGossip({ cluster: 'shop', host: '127.0.0.1', port: 0 })
  nodes.push(gossip)
  const commands = {
    place: () => ({ state: 'placed' }),
    cancel: (status: string) => (status === 'placed' ? { state: 'canceled' } : {}),
  }
  const orders = createEntities(gossip, 'order', { store: postgresStore(poolAt(target)), initial: 'new', commands })
  await gossip.start()
  return orders
}

beforeAll(async () => {
  const port = await reservePorts()
  ports = { primary: port, standby: port + 1, pgpool: port + 2 }
  server = new PostgresServer({ port })
  await server.start()
  const orders = await ordersAt('primary')
  await orders.ready()
  await server.addLaggingStandby()
  await orders.dispatch('17', 'place')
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

test('a process that reaches only the standby confirms no command', async () => {
  const orders = await ordersAt('standby')
  await expect(orders.dispatch('17', 'cancel', undefined, { timeoutMs: 2000 })).rejects.toThrow('is a standby')
})

describe.each(drivers)('with the package %s', (driver) => {
  test('the standby answers no call of the store, even if no row matches', async () => {
    const store = postgresStore(poolAt('standby', driver))
    await expect(store.setUp()).rejects.toThrow('is a standby')
    await expect(store.load('order', ['17'])).rejects.toThrow('is a standby')
    await expect(store.list('order', '', 10)).rejects.toThrow('is a standby')
    await expect(store.due(['order'], 0, 10)).rejects.toThrow('is a standby')
  })

  test.each(['grapevine', `new-${driver}`])(
    'the schema %s keeps the rules of a store behind pgpool-II',
    async (schema) => {
      const pool = poolAt('pgpool', driver)
      const balancedRead = await queryOf(pool)(`SELECT id FROM grapevine.rows WHERE type = 'order'`)
      expect(balancedRead).toHaveLength(0)
      await expect(checkStore(postgresStore(pool, { schema }))).resolves.toBe(undefined)
    },
  )
})
