import * as os from 'node:os'
import { sourceAddressesFor } from '../../../src/gossip/node/peering/routes.js'
import { VirtualCluster } from '../../support/virtual-cluster.js'

jest.mock('node:os')
jest.mock('../../../src/gossip/node/peering/routes.js')

const original = '192.168.1.7'
const renewed = '192.168.1.8'
const bridge = '172.18.0.1'
const publicIp = '203.0.113.9'
const wifi = '10.1.0.7'
const vpn = '10.8.0.7'

/** Mocks the machine's addresses and the source address of its routes. Omit `routeFrom` for no route. */
const machineHas = (addresses: readonly string[], routeFrom?: string): void => {
  const eth0 = addresses.map((address) => ({ address, cidr: `${address}/24` }))
  jest.mocked(os.networkInterfaces).mockReturnValue({ eth0 } as never)
  jest.mocked(sourceAddressesFor).mockResolvedValue(routeFrom === undefined ? [] : [routeFrom])
}

let cluster: VirtualCluster
let warnings: string[]
beforeEach(() => {
  cluster = new VirtualCluster()
  warnings = []
})
afterEach(() => cluster.stop())

/**
 * Starts a node and its seed. Returns a function that changes the machine's addresses and resolves with the host that
 * the node then advertises.
 */
const startOn = async (addresses: readonly string[], seed = '192.168.1.1', host = '0.0.0.0') => {
  machineHas(addresses, original)
  cluster.network.setDns(seed, ['peer'])
  await cluster.start('peer', { advertise: seed })
  const node = await cluster.start('node', { host, port: 9001, seeds: [`${seed}:9000`] })
  node.diagnostics$.subscribe(({ kind, message }) => kind === 'address-unreachable' && warnings.push(message))
  return async (...change: Parameters<typeof machineHas>): Promise<string> => {
    machineHas(...change)
    cluster.run(5000)
    await new Promise(setImmediate)
    return node.address.host
  }
}

test("a node doesn't advertise Docker's bridge during an outage, even if the bridge appeared after the node started", async () => {
  const hostAfter = await startOn([original])
  expect(await hostAfter([original, bridge], original)).toBe(original)
  expect(await hostAfter([bridge])).toBe(original)
})

test("Docker's bridge doesn't count as a new address if it restarts during an outage", async () => {
  const hostAfter = await startOn([original, bridge])
  expect(await hostAfter([])).toBe(original)
  expect(await hostAfter([bridge])).toBe(original)
})

test('on a machine with a Docker bridge, a node advertises a new address only once a route uses it', async () => {
  const hostAfter = await startOn([original, bridge])
  expect(await hostAfter([renewed, bridge])).toBe(original)
  expect(await hostAfter([renewed, bridge], renewed)).toBe(renewed)
})

test('a node that loses its address asks for the routes to its seeds, and then to that address', async () => {
  const hostAfter = await startOn([original, bridge])
  await hostAfter([bridge])
  expect(sourceAddressesFor).toHaveBeenLastCalledWith(['192.168.1.1', original])
})

test.each([
  ['a name', ['seed.test:9000']],
  ['a function', () => ['192.168.1.1:9000']],
])('a node that chose its address by the route to a seed from %s keeps asking for that route', async (_, seeds) => {
  machineHas([original, wifi], original)
  cluster.network.setDns('192.168.1.1', ['peer'])
  cluster.network.setDns('seed.test', ['192.168.1.1'])
  await cluster.start('peer', { advertise: '192.168.1.1' })
  await cluster.start('node', { host: '0.0.0.0', port: 9001, seeds })
  machineHas([wifi])
  cluster.run(5000)
  expect(sourceAddressesFor).toHaveBeenLastCalledWith(['192.168.1.1', original])
})

test("during an outage, a node doesn't follow the default route to an address that it has never needed", async () => {
  const hostAfter = await startOn([original, publicIp])
  expect(await hostAfter([publicIp], publicIp)).toBe(original)
})

test('a node that loses its address switches to an older one on the same subnet', async () => {
  const hostAfter = await startOn([original, bridge])
  expect(await hostAfter([original, renewed, bridge], original)).toBe(original)
  expect(await hostAfter([renewed, bridge], renewed)).toBe(renewed)
})

test('a node that loses its address follows the route to one that appeared after it started, such as a new prefix', async () => {
  const hostAfter = await startOn([original, bridge])
  expect(await hostAfter([original, wifi, bridge], original)).toBe(original)
  expect(await hostAfter([wifi, bridge], wifi)).toBe(wifi)
})

test('a node that has left its original subnet can switch back to an address that it advertised before', async () => {
  const hostAfter = await startOn([original, bridge])
  expect(await hostAfter([wifi, bridge], wifi)).toBe(wifi)
  expect(await hostAfter([wifi, vpn, bridge], vpn)).toBe(vpn)
  expect(await hostAfter([wifi, bridge], wifi)).toBe(wifi)
})

test("a node that once switched to Docker's bridge doesn't fall back to it in the next outage", async () => {
  const hostAfter = await startOn([original])
  expect(await hostAfter([bridge])).toBe(bridge)
  expect(await hostAfter([original, bridge], original)).toBe(original)
  expect(await hostAfter([bridge])).toBe(original)
})

test("a node returns to its original address as soon as it's back, whatever the routes say", async () => {
  const hostAfter = await startOn([original, bridge])
  expect(await hostAfter([renewed, bridge], renewed)).toBe(renewed)
  expect(await hostAfter([original, renewed, bridge], renewed)).toBe(original)
})

test('a node keeps advertising its original address while the machine has it, even if the route changes', async () => {
  const hostAfter = await startOn([original])
  expect(await hostAfter([original, renewed], renewed)).toBe(original)
})

test('if its seeds are on loopback, a node that loses its address switches to the only one left', async () => {
  const hostAfter = await startOn([original], 'localhost')
  expect(await hostAfter([original, bridge])).toBe(original)
  expect(await hostAfter([bridge])).toBe(bridge)
})

test("a node warns if its address has been gone for 30 seconds and it can't choose another", async () => {
  const hostAfter = await startOn([original, bridge])
  for (let check = 0; check < 6; check++) await hostAfter([bridge]) // it's been missing for 25 s since the first check
  expect(warnings).toEqual([])
  for (let check = 0; check < 2; check++) await hostAfter([bridge])
  expect(warnings).toEqual([expect.stringContaining(`no longer has the advertised address ${original}`)])
})

test("a node doesn't warn about its address while the machine has none, or still has the advertised one", async () => {
  const hostAfter = await startOn([original, bridge])
  for (let check = 0; check < 8; check++) await hostAfter([])
  expect(await hostAfter([renewed, bridge], renewed)).toBe(renewed)
  for (let check = 0; check < 8; check++) await hostAfter([renewed, bridge])
  expect(warnings).toEqual([])
})

test("a node that loses its IPv4 address doesn't switch to an IPv6 one", async () => {
  const hostAfter = await startOn([original])
  expect(await hostAfter(['fd12::7'], 'fd12::7')).toBe(original)
})

test('a node warns if it loses its IPv4 address for good, and only has an IPv6 one left', async () => {
  const hostAfter = await startOn([original], '192.168.1.1', '::')
  for (let check = 0; check < 7; check++) await hostAfter(['fd12::7'])
  expect(warnings).toEqual([expect.stringContaining('still has fd12::7')])
})

describe('a node that starts before its LAN, when the bridge is its only address,', () => {
  const seed = '192.168.1.1'
  const hostAfter = async (node: { address: { host: string } }, ...change: Parameters<typeof machineHas>) => {
    machineHas(...change)
    for (let second = 0; second < 6; second++) {
      cluster.run(1000)
      await new Promise(setImmediate)
    }
    return node.address.host
  }
  const startEarly = (seeds: readonly string[] | (() => string[])) => {
    machineHas([bridge])
    cluster.network.setDns('seed.test', [seed])
    return cluster.start('node', { host: '0.0.0.0', port: 9001, seeds })
  }

  test.each([
    ['an address', [`${seed}:9000`]],
    ['a name', ['seed.test:9000']],
    ['a function', () => [`${seed}:9000`]],
  ])('moves for good to the address that leads to a seed from %s', async (_, seeds) => {
    const node = await startEarly(seeds)
    expect(await hostAfter(node, [bridge, original])).toBe(bridge)
    expect(await hostAfter(node, [bridge, original], original)).toBe(original)
    expect(await hostAfter(node, [bridge])).toBe(original)
    expect(await hostAfter(node, [bridge, original, vpn], vpn)).toBe(original)
  })

  test("doesn't move to a link-local address", async () => {
    const node = await startEarly([`${seed}:9000`])
    expect(await hostAfter(node, [bridge, '169.254.0.7'], '169.254.0.7')).toBe(bridge)
    expect(await hostAfter(node, [bridge, original], original)).toBe(original)
  })

  test('stays there if its seeds list that address', async () => {
    const node = await startEarly([`${bridge}:9001`, `${seed}:9000`])
    expect(await hostAfter(node, [bridge, original], original)).toBe(bridge)
  })
})
