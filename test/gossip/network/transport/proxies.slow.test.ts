// These tests use real sockets, with the round interval and the idle timeout at a tenth of their defaults.
import { connect, type Socket } from 'node:net'
import { filter, firstValueFrom } from 'rxjs'
import { createGossip, type Gossip, nssocketTransport } from '../../../../src/gossip/index.js'
import { generateKey } from '../../../../src/gossip/network/security/keyring.js'
import { type Address, formatAddress } from '../../../../src/lib/pure/address.js'
import { cleanUp, closeAll, rawServer, unusedAddress } from './sockets.js'

afterEach(closeAll)

const encryptionKeys = [generateKey()]

const forward = (outside: Socket, to: Address): Socket => {
  const inside = connect(to).on('error', () => undefined)
  cleanUp(() => inside.destroy())
  outside.pipe(inside).pipe(outside)
  return inside
}

/** Starts a node behind a proxy. The proxy forwards a new connection only if `forwards` returns true. */
const proxied = async (seeds: string[], forwards: () => boolean = () => true) => {
  const bind = await unusedAddress()
  const proxy = await rawServer()
  const flows: Socket[] = []
  proxy.server.on('connection', (outside) => forwards() && flows.push(outside, forward(outside, bind)))
  const advertise = formatAddress(proxy.address)
  const node = createGossip(
    { cluster: 'test', ...bind, advertise, seeds, encryptionKeys, tuning: { roundIntervalMs: 100 } },
    { transport: nssocketTransport({ idleTimeoutMs: 600 }) },
  )
  cleanUp(() => node.stop())
  await node.start()
  await node.joined()
  /** Makes the proxy discard all data on its existing connections, while keeping them open. */
  const forget = (): void => flows.splice(0).forEach((socket) => socket.unpipe().resume())
  return { node, advertise, proxy, forget }
}

/** Writes `key` on both nodes, and resolves once each has received the other's write. */
const exchangeWrites = (key: string, ...nodes: [Gossip, Gossip]): Promise<unknown> => {
  const arrivals = nodes.map(({ updates$ }) => firstValueFrom(updates$.pipe(filter((update) => update.key === key))))
  for (const node of nodes) node.set(key, 1)
  return Promise.all(arrivals)
}

test('nodes replace connections that a proxy has silently stopped forwarding', async () => {
  const ada = await proxied([])
  const bob = await proxied([ada.advertise])
  await exchangeWrites('before', ada.node, bob.node)
  const forgotten = [...ada.proxy.accepted, ...bob.proxy.accepted].map(({ closed }) => closed)
  ada.forget()
  bob.forget()
  expect(await exchangeWrites('after', ada.node, bob.node)).toHaveLength(2)
  await Promise.all(forgotten)
}, 20_000)

test('nodes replace connections that a proxy accepted but never forwarded during an outage', async () => {
  let isDown = false
  const ada = await proxied([], () => !isDown)
  const bob = await proxied([ada.advertise], () => !isDown)
  await exchangeWrites('before', ada.node, bob.node)
  isDown = true
  ada.forget()
  bob.forget()
  await Promise.all([ada, bob].map(({ proxy }) => proxy.connections(proxy.accepted.length + 2)))
  isDown = false
  expect(await exchangeWrites('after', ada.node, bob.node)).toHaveLength(2)
}, 30_000)

test('a node joins through a load balancer that sends its first two connections to a hung process', async () => {
  const member = await proxied([])
  const balancer = await rawServer()
  balancer.server.on('connection', (outside) => balancer.accepted.length > 2 && forward(outside, member.proxy.address))
  const { node } = await proxied([formatAddress(balancer.address)])
  expect([...node.peers.keys()]).toEqual([member.node.name])
  await Promise.all(balancer.accepted.slice(0, 2).map(({ closed }) => closed))
}, 20_000)
