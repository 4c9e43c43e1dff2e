import type { Address } from '../../../src/lib/pure/address.js'
import { createGossip } from '../../../src/gossip/node/gossip.js'
import { SimulatedNetwork } from '../../../src/tools/testing/simulated-network.js'
import { VirtualCluster } from '../../support/virtual-cluster.js'

let cluster: VirtualCluster
beforeEach(() => {
  cluster = new VirtualCluster()
})
afterEach(() => cluster.stop())

/** Tries to mutate an address, as a careless application might. */
const redirect = (address: Address): unknown => Object.assign(address, { host: 'elsewhere', port: 1 })

test("the application can't mutate the addresses that a node exposes", async () => {
  const a = cluster.make('a')
  const b = cluster.make('b', { seeds: ['a:9000'] })
  const told: Address[] = []
  for (const node of [a, b]) {
    node.membership$.subscribe(({ address }) => told.push(address))
    node.rounds$.subscribe(({ contacts }) => told.push(...contacts.map(({ address }) => address)))
    await cluster.until(node.start())
    told.push(node.address)
  }
  cluster.run(5000)
  for (const node of [a, b]) for (const { address } of node.peers.values()) told.push(address)
  const written = ['a', 'b'].map((host) => ({ host, port: 9000 }))
  expect(told).toEqual(expect.arrayContaining(written))
  for (const address of told) expect(() => redirect(address)).toThrow(TypeError)
  for (const address of told) expect(written).toContainEqual(address)
})

test.each([
  ['bound', { host: '127.0.0.1' }],
  ['advertised', { host: '127.0.0.1', advertise: 'public.test' }],
])('the %s address is a frozen copy of the one that the transport returned', async (_, options) => {
  const bound = { host: '127.0.0.1', port: 9000 }
  const transport = Object.assign(new SimulatedNetwork().transport(), { listen: () => Promise.resolve(bound) })
  const node = createGossip({ cluster: 'test', ...options }, { transport })
  await cluster.until(node.start())
  expect(() => redirect(node.address)).toThrow(TypeError)
  expect(Object.isFrozen(bound)).toBe(false)
  await node.stop()
})
