// Runs the ownership guide's inventory recipe on simulated nodes, against a real PostgreSQL server.
import type { Gossip } from 'grapevine-rx'
import * as messages from 'grapevine-rx/messages'
import { SimulatedCluster } from 'grapevine-rx/testing'
import pg from 'pg'
import * as rxjs from 'rxjs'
import { usePostgres } from '../../support/postgres.js'
import { load } from '../load.js'
import { blockWith } from '../support.js'

const page = 'docs/guides/ownership.md'
const { admin, connectionString } = usePostgres(blockWith(page, 'CREATE TABLE'))
const { createShop } = load(blockWith(page, 'createShop'), { 'grapevine-rx/messages': messages, pg, rxjs }) as {
  createShop: (gossip: Gossip, pool: object) => (order: object) => rxjs.Observable<string>
}

let pool: pg.Pool
let advancing: rxjs.Unsubscribable | undefined

beforeEach(async () => {
  pool = new pg.Pool({ connectionString })
  await admin.query("TRUNCATE orders, stock; INSERT INTO stock VALUES ('tea', 10)")
})

afterEach(async () => {
  advancing?.unsubscribe()
  await pool.end()
})

/** Starts three shops. `commits$` emits a node's name after it commits an order and before it responds. */
const startShops = () => {
  const cluster = new SimulatedCluster()
  const commits$ = new rxjs.Subject<string>()
  const startShop = (name: string) => {
    const query = async (text: string, values: unknown[]) => {
      await pool.query(text, values)
      commits$.next(name)
    }
    return createShop(cluster.start(name, { options: { name } }), { query })
  }
  const shops = new Map(['a', 'b', 'c'].map((name) => [name, startShop(name)]))
  cluster.advanceBy(3000)
  const [owner, second, third] = cluster.gossip('a').owners('tea') as [string, string, string]
  const order = (name: string, id: string, count = 1) =>
    rxjs.firstValueFrom(shops.get(name)!({ id, product: 'tea', count }))
  return { cluster, commits$, order, owner, second, third }
}

const readTables = async () => {
  const orders = await admin.query<{ id: string }>('SELECT id FROM orders')
  const stock = await admin.query<{ available: number }>('SELECT available FROM stock')
  return { ids: orders.rows.map(({ id }) => id).sort(), available: stock.rows[0]!.available }
}

test("a product isn't oversold when a partition gives it two owners and both receive every order", async () => {
  const { cluster, commits$, order, owner, second, third } = startShops()
  const committers = new Set<string>()
  commits$.subscribe((name) => committers.add(name))
  cluster.network.partition([owner])
  cluster.advanceBy(20_000)
  advancing = cluster.autoAdvance()

  const ids = Array.from({ length: 30 }, (_, i) => `order-${i}`)
  const answers = await Promise.all(ids.map((id) => Promise.all([order(owner, id), order(third, id)])))

  expect(committers).toEqual(new Set([owner, second]))
  expect(answers.filter(([one, other]) => one !== other)).toEqual([])
  const placed = ids.filter((_, i) => answers[i]![0] === 'placed')
  expect(placed).toHaveLength(10)
  expect(await readTables()).toEqual({ ids: placed.sort(), available: 0 })
})

test('an order is counted once if the owner crashes between committing and responding', async () => {
  const { cluster, commits$, order, owner, second, third } = startShops()
  const committers: string[] = []
  commits$.subscribe((name) => {
    committers.push(name)
    if (name === owner) cluster.crash(owner)
  })
  advancing = cluster.autoAdvance()

  expect(await order(third, 'all', 10)).toBe('placed')
  expect(committers).toEqual([owner, second])
  expect(await readTables()).toEqual({ ids: ['all'], available: 0 })
})

test('an order rejected as sold out leaves no row, and succeeds after a restock', async () => {
  const { cluster, order, third } = startShops()
  advancing = cluster.autoAdvance()

  expect(await order(third, 'large', 11)).toBe('sold out')
  expect(await readTables()).toEqual({ ids: [], available: 10 })
  await admin.query('UPDATE stock SET available = available + 5')
  expect(await order(third, 'large', 11)).toBe('placed')
  expect(await readTables()).toEqual({ ids: ['large'], available: 4 })
})
