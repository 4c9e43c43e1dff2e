import * as os from 'node:os'
import { sourceAddressesFor } from '../../../src/gossip/node/peering/routes.js'
import { VirtualCluster } from '../../support/virtual-cluster.js'

jest.mock('node:os')
jest.mock('../../../src/gossip/node/peering/routes.js')

const original = '192.168.1.7'
const renewed = '192.168.1.8'
const bridge = '172.18.0.1'
const publicIp = '203.0.113.9'

/** Mocks the machine's addresses and the source address of its route to the peer. Omit `routeFrom` for no route. */
const machineHas = (addresses: readonly string[], routeFrom?: string): void => {
  jest.mocked(os.networkInterfaces).mockReturnValue({ eth0: addresses.map((address) => ({ address })) } as never)
  jest.mocked(sourceAddressesFor).mockResolvedValue(routeFrom === undefined ? [] : [routeFrom])
}

let cluster: VirtualCluster
beforeEach(() => {
  cluster = new VirtualCluster()
})
afterEach(() => cluster.stop())

/**
 * Starts a node with one peer. Returns a function that changes the machine's addresses and resolves with the host that
 * the node then advertises.
 */
const startOn = async (addresses: readonly string[], peerHost = '192.168.1.1') => {
  machineHas(addresses, original)
  cluster.network.setDns(peerHost, ['peer'])
  await cluster.start('peer', { advertise: peerHost })
  const node = await cluster.start('node', { host: '0.0.0.0', port: 9001, seeds: ['peer:9000', `${original}:9001`] })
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

test('on a machine with a Docker bridge, a node advertises a new address only once the route to its peer uses it', async () => {
  const hostAfter = await startOn([original, bridge])
  expect(await hostAfter([renewed, bridge])).toBe(original)
  expect(await hostAfter([renewed, bridge], renewed)).toBe(renewed)
})

test('after a failover, a node switches back to its original address once the route to its peer uses that address', async () => {
  const hostAfter = await startOn([original, publicIp])
  expect(await hostAfter([publicIp], publicIp)).toBe(publicIp)
  expect(await hostAfter([original, publicIp], publicIp)).toBe(publicIp)
  expect(await hostAfter([original, publicIp], original)).toBe(original)
})

test("if a node's address disappears and several existing ones remain, the node keeps advertising the old one", async () => {
  const hostAfter = await startOn([original, publicIp, bridge])
  expect(await hostAfter([publicIp, bridge], publicIp)).toBe(original)
})

test('a node with several addresses switches back to an earlier one once the route to its peer uses that address', async () => {
  const hostAfter = await startOn([original, bridge])
  expect(await hostAfter([renewed, bridge], renewed)).toBe(renewed)
  expect(await hostAfter([original, renewed, bridge], renewed)).toBe(renewed)
  expect(await hostAfter([original, bridge])).toBe(renewed)
  expect(await hostAfter([original, bridge], original)).toBe(original)
})

test('a node keeps advertising its original address while the machine has it, even if the route changes', async () => {
  const hostAfter = await startOn([original])
  expect(await hostAfter([original, renewed], renewed)).toBe(original)
})

test('if its peers advertise host names, a node that loses its address switches to the only one left', async () => {
  const hostAfter = await startOn([original, renewed], 'peer.internal')
  expect(await hostAfter([renewed])).toBe(renewed)
})

test('if its only peer is on the same machine, a node that loses its address switches to the only one left', async () => {
  const hostAfter = await startOn([original, bridge], original)
  expect(await hostAfter([bridge])).toBe(bridge)
})

test("a node that loses its IPv4 address doesn't switch to an IPv6 one", async () => {
  const hostAfter = await startOn([original])
  expect(await hostAfter(['fd12::7'], 'fd12::7')).toBe(original)
})
