import { createSocket, type Socket } from 'node:dgram'
import { once } from 'node:events'
import { type AddressInfo, connect, createServer } from 'node:net'
import { createGossip } from '../../src/api/create-gossip.js'
import type { Gossip } from '../../src/api/types.js'
import { generateKey, readKey } from '../../src/security/key.js'
import type { Transport } from '../../src/transport/port.js'
import { nssocketTransport } from '../../src/transport/tcp/index.js'
import { udpTransport } from '../../src/transport/udp/index.js'
import { cleanUp, closeAll, next } from '../transport/sockets.js'

afterEach(closeAll)

const secrets = ['the-cluster-name', 'the-value', 'the-key', 'the-peer-name']
const [clusterName, value, key, name] = secrets as [string, string, string, string]
const host = '127.0.0.1'

/** Listens on the network, passes everything on to a port, and keeps a copy of all that travels either way. */
type Wiretap = (port: number) => Promise<{ readonly port: number; readonly heard: () => string }>

const tcpProxy: Wiretap = async (port) => {
  const chunks: Buffer[] = []
  const server = createServer((from) => {
    const to = connect(port, host)
    cleanUp(() => [from, to].map((socket) => socket.destroy()))
    for (const [a, b] of [
      [from, to],
      [to, from],
    ] as const) {
      a.on('error', () => undefined).on('data', (chunk: Buffer) => chunks.push(chunk))
      a.pipe(b)
    }
  })
  await once(server.listen(0, host), 'listening')
  cleanUp(() => server.close())
  return { port: (server.address() as AddressInfo).port, heard: () => Buffer.concat(chunks).toString('latin1') }
}

const udpRelay: Wiretap = async (port) => {
  const chunks: Buffer[] = []
  const outside = createSocket('udp4')
  const inside = createSocket('udp4')
  let asker: AddressInfo | undefined
  const relay = (from: Socket, pass: (datagram: Buffer) => void): void => {
    from.on('message', (datagram, sender) => {
      chunks.push(datagram)
      if (from === outside) asker = sender
      pass(datagram)
    })
    cleanUp(() => from.close())
  }
  relay(outside, (datagram) => inside.send(datagram, port, host))
  relay(inside, (datagram) => asker && outside.send(datagram, asker.port, host))
  for (const socket of [outside, inside]) {
    socket.bind(0, host)
    await once(socket, 'listening')
  }
  return { port: outside.address().port, heard: () => Buffer.concat(chunks).toString('latin1') }
}

const startNode = async (options: object, transport: Transport): Promise<Gossip<Record<string, string>>> => {
  const gossip = createGossip(
    { cluster: clusterName, roundIntervalMs: 100, roundJitterMs: 10, ...options },
    { transport },
  )
  cleanUp(() => gossip.stop())
  await gossip.start()
  return gossip as unknown as Gossip<Record<string, string>>
}

describe.each<[string, Wiretap, () => Transport]>([
  ['TCP', tcpProxy, () => nssocketTransport()],
  ['UDP', udpRelay, () => udpTransport({ refusalWaitMs: 0 })],
])('somebody who listens to the network over %s', (_, tap, transport) => {
  test.each([
    ['reads everything without keys: the control', undefined],
    ['finds neither names nor values with a key', [generateKey()]],
  ])('%s', async (_case, keys) => {
    const options = { keys, maxMessageBytes: 60_000 }
    const first = await startNode({ ...options, name }, transport())
    first.set(key, value) // before the other node comes: so it travels in the answer to its first question
    const wire = await tap(first.address.port)
    const second = await startNode({ ...options, seeds: [`${host}:${wire.port}`] }, transport())
    await next(second.values$(key), ({ size }) => size > 0)
    await next(second.rounds$)
    const found = secrets.filter((secret) => wire.heard().includes(secret))
    expect(wire.heard().length).toBeGreaterThan(100)
    expect(found).toEqual(keys === undefined ? secrets : [])
  })
})

describe.each<[string, () => Transport]>([
  ['TCP', () => nssocketTransport()],
  ['UDP', () => udpTransport()],
])('over %s', (_, transport) => {
  const [oneKey, otherKey] = [generateKey(), generateKey()]
  test('each process that a host starts with a wrong key learns the reason', async () => {
    const seed = await startNode({ keys: [oneKey], maxMessageBytes: 60_000 }, transport())
    const options = { keys: [otherKey], seeds: [`${host}:${seed.address.port}`], maxMessageBytes: 60_000 }
    for (let i = 0; i < 2; i++) {
      const newcomer = createGossip({ cluster: clusterName, ...options }, { transport: transport() })
      cleanUp(() => newcomer.stop())
      const [told] = await Promise.all([next(newcomer.diagnostics$), newcomer.start()])
      expect(told).toMatchObject({ kind: 'refused-by-peer' })
    }
  })

  test.each([
    ['other keys', [oneKey], [otherKey]],
    ['a key on one side only', [oneKey], undefined],
    ['a key on the other side only', undefined, [otherKey]],
  ])('nodes with %s refuse each other, and both say why', async (_case, keys, otherKeys) => {
    const seed = await startNode({ keys, maxMessageBytes: 60_000 }, transport())
    const refused = next(seed.diagnostics$, ({ kind }) => kind === 'other-key')
    const seeds = [`${host}:${seed.address.port}`]
    const stranger = createGossip(
      { cluster: clusterName, keys: otherKeys, seeds, maxMessageBytes: 60_000 },
      { transport: transport() },
    )
    cleanUp(() => stranger.stop())
    const told = next(stranger.diagnostics$, ({ kind }) => kind === 'refused-by-peer')
    await stranger.start()
    for (const { message } of [await refused, await told]) {
      for (const used of [keys, otherKeys]) {
        expect(message).toContain(used === undefined ? '' : readKey(used[0] as string)!.id)
        expect(message).toContain('give all nodes the same "keys"')
      }
    }
    expect([seed.peers.size, stranger.peers.size]).toEqual([0, 0])
  })
})
