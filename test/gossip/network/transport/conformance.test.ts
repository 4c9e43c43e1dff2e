// The TCP transport and the in-memory network must both pass these tests, so that simulation results apply to real
// sockets.
import { lastValueFrom, merge, noop, toArray } from 'rxjs'
import {
  type Address,
  BindError,
  nssocketTransport,
  type TlsCredentials,
  type Transport,
} from '../../../../src/gossip/index.js'
import type { Keyring } from '../../../../src/gossip/network/security/keyring.js'
import { nssocketDefaults } from '../../../../src/gossip/network/transport/tcp/options.js'
import { SimulatedCluster } from '../../../../src/tools/testing/simulated-cluster.js'
import { SimulatedNetwork } from '../../../../src/tools/testing/simulated-network.js'
import { makeAuthority } from '../security/certificates.js'
import { jsonCodec, keyring, testSessions } from './json-codec.js'
import { message } from './messages.js'
import { slowProxy } from './proxies.js'
import { cleanUp, closeAll, next, problem, several } from './sockets.js'

afterEach(closeAll)

// Some tests reuse a port after closing it, so we bind an address that no other test uses. It's only available on
// Linux.
const host = process.platform === 'linux' ? '127.0.31.1' : '127.0.0.1'
const memory = new SimulatedNetwork({ encode: true, link: { latencyMs: 2 } })

let tls: TlsCredentials
beforeAll(async () => {
  tls = await (await makeAuthority()).issue('peer')
})

describe.each<[string, () => Transport, Keyring | undefined]>([
  ['TCP', () => nssocketTransport(), undefined],
  ['TCP with a key', () => nssocketTransport(), keyring],
  ['TLS', () => nssocketTransport({ tls }), undefined],
  ['the in-memory network', () => memory.transport(), undefined],
  ['the in-memory network with a key', () => memory.transport(), keyring],
])('%s', (_, create, keys) => {
  const sessions = testSessions(jsonCodec(), keys)
  const listening = async (bind: Address = { host, port: 0 }) => {
    const transport = create()
    cleanUp(() => transport.close(0))
    return { transport, address: await transport.listen(sessions, bind) }
  }

  test.each([
    ['an IPv4 address', host],
    ['an IPv6 address [needs IPv6]', '::1'],
    ['a host name', 'localhost'],
  ])('delivers a message, a reply and a reply to the reply using %s', async (_, at) => {
    const a = await listening({ host: at, port: 0 })
    const b = await listening({ host: at, port: 0 })
    let sent = 1
    const received$ = merge(a.transport.received$, b.transport.received$)
    const received = several(received$, 3)
    received$.subscribe(({ reply }) => sent < 3 && reply(message(++sent)))
    a.transport.send(b.address, message(1), 'new')
    const from = expect.stringMatching(/^(\[[^\]]+\]|[^:]+):\d+$/) as string
    expect(await received).toMatchObject([1, 2, 3].map((i) => ({ from, content: { right: message(i) } })))
  })

  test("reports through isOpen whether a message's connection is still open", async () => {
    const a = await listening()
    const b = await listening()
    b.transport.received$.subscribe(({ reply }) => reply(message(2)))
    a.transport.send(b.address, message(1))
    const { isOpen } = await next(a.transport.received$)
    expect(isOpen?.()).toBe(true)
    await Promise.all([problem(a, 'disconnected'), b.transport.close()])
    expect(isOpen?.()).toBe(false)
  })

  test('gives all messages on one connection the same reply function', async () => {
    const a = await listening()
    const b = await listening()
    for (const route of ['any', 'any', 'new'] as const) a.transport.send(b.address, message(1), route)
    const received = await several(b.transport.received$, 3)
    expect(new Set(received.map(({ reply }) => reply)).size).toBe(2)
  })

  test('delivers a message to its own address', async () => {
    const { transport, address } = await listening()
    transport.send(address, message(1))
    expect((await next(transport.received$)).content).toMatchObject({ right: message(1) })
  })

  test('delivers messages sent before close() in order, even while still connecting, and drops later ones', async () => {
    const a = await listening()
    const b = await listening()
    const c = await listening()
    const flushed = several(b.transport.received$, 3)
    const all = several(b.transport.received$, 4)
    for (const i of [0, 1, 2]) a.transport.send(b.address, message(i))
    await Promise.all([a.transport.close(10_000), flushed])
    a.transport.send(b.address, message(9))
    c.transport.send(b.address, message(3))
    expect(await all).toMatchObject([0, 1, 2, 3].map((i) => ({ content: { right: message(i) } })))
  })

  test('reports a closed peer as disconnected, then unreachable, and reaches a new listener at its address', async () => {
    const a = await listening()
    const first = await listening()
    a.transport.send(first.address, message(1))
    await next(first.transport.received$)
    await Promise.all([problem(a, 'disconnected'), first.transport.close()])
    a.transport.send(first.address, message(2))
    expect(await problem(a, 'unreachable')).toMatchObject({ outbound: true })
    const second = await listening(first.address)
    a.transport.send(first.address, message(3))
    expect((await next(second.transport.received$)).content).toMatchObject({ right: message(3) })
  })

  test('reports invalid addresses as unreachable', async () => {
    const { transport } = await listening()
    const impossible = [{ host: '', port: 9000 }, ...[0, 99_999, -1, 1.5, NaN].map((port) => ({ host, port }))]
    const problems = several(transport.problems$, impossible.length)
    for (const to of impossible) transport.send(to, message(1))
    expect(await problems).toMatchObject(impossible.map(() => ({ kind: 'unreachable' })))
  })

  test("rejects listen() if the port is in use, or if it's already listening or closed", async () => {
    const { transport, address } = await listening()
    await expect(create().listen(sessions, address)).rejects.toThrow(BindError)
    await expect(transport.listen(sessions, { host, port: 0 })).rejects.toThrow(BindError)
    await transport.close()
    await expect(transport.listen(sessions, { host, port: 0 })).rejects.toThrow(BindError)
  })

  test('completes its streams on close(), which is safe to call repeatedly', async () => {
    const { transport } = await listening()
    const events = lastValueFrom(merge(transport.received$, transport.problems$).pipe(toArray()))
    await Promise.all([transport.close(), transport.close(), create().close()])
    expect(await events).toEqual([])
  })
})

interface SlowLink {
  readonly create: () => Transport
  readonly hostOf: (name: string) => string
  /** Returns the address to dial in order to reach `address` over the slow link. */
  readonly wayTo: (address: Address) => Promise<Address>
  readonly settle: <T>(work: Promise<T>) => Promise<T>
}

/** Creates a slow TCP link. To save time, the link is five times faster and the timeouts are five times shorter. */
const tcpLink = (bytesPerSecond: number): SlowLink => ({
  create: () =>
    nssocketTransport({
      idleTimeoutMs: nssocketDefaults.idleTimeoutMs / 5,
      stallTimeoutMs: nssocketDefaults.stallTimeoutMs / 5,
    }),
  hostOf: () => host,
  wayTo: (address) => slowProxy(address, 5 * bytesPerSecond),
  settle: (work) => work,
})

const simulatedLink = (bytesPerSecond: number): SlowLink => {
  const cluster = new SimulatedCluster({ encode: true, link: { bytesPerSecond } })
  return {
    create: () => cluster.network.transport(),
    hostOf: (name) => name,
    wayTo: (address) => Promise.resolve(address),
    settle: (work) => cluster.settle(work),
  }
}

describe.each([
  ['TCP [slow]', tcpLink],
  ['the simulator', simulatedLink],
])('over a slow link using %s,', (_, linkOf) => {
  const sessions = testSessions()
  const linked = async (bytesPerSecond: number, sessionsOfA = sessions) => {
    const { create, hostOf, wayTo, settle } = linkOf(bytesPerSecond)
    const listening = async (name: string, ownSessions = sessions) => {
      const transport = create()
      cleanUp(() => transport.close(0))
      return { transport, address: await transport.listen(ownSessions, { host: hostOf(name), port: 0 }) }
    }
    const a = await listening('a', sessionsOfA)
    const b = await listening('b')
    return { a, b, toB: await wayTo(b.address), settle }
  }

  test('a large reply that outlasts the timeouts still arrives if it makes steady progress', async () => {
    const { a, b, toB, settle } = await linked(20_000)
    for (const answer of [message(1), message(2, 'x'.repeat(250_000))]) {
      a.transport.send(toB, message(0))
      const { reply } = await settle(next(b.transport.received$))
      reply(answer)
      expect(await settle(next(a.transport.received$))).toMatchObject({ content: { right: answer } })
    }
  })

  test('a 60 kB frame that takes longer than the stall timeout is reported as stalled, not delivered', async () => {
    const { a, b, toB, settle } = await linked(4000)
    b.transport.received$.subscribe(({ reply }) => reply(message(2)))
    a.transport.send(toB, message(1))
    await settle(next(a.transport.received$))
    a.transport.send(toB, message(3, 'x'.repeat(60_000)))
    const event = await settle(next(merge(b.transport.received$, b.transport.problems$)))
    expect(event).toMatchObject({
      kind: 'stalled',
      detail: expect.stringContaining('a message was still incomplete') as string,
    })
  })

  test('a connection that sends nothing is reported and closed', async () => {
    const open: typeof sessions.open = (end) => Object.assign(sessions.open(end), { send: noop })
    const { a, b, toB, settle } = await linked(4000, { ...sessions, open })
    a.transport.send(toB, message(1))
    const [stalled] = await settle(Promise.all([problem(b, 'stalled'), problem(a, 'disconnected')]))
    expect(stalled.detail).toContain('connected but sent no valid message')
  })
})
