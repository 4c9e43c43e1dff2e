import { once } from 'node:events'
import { type AddressInfo, connect, createServer, type Socket } from 'node:net'
import { BehaviorSubject } from 'rxjs'
import type { Message } from '../../../../src/gossip/core/state/messages/message.js'
import { nssocketTransport, type TlsCredentials } from '../../../../src/gossip/index.js'
import { makeAuthority } from '../security/certificates.js'
import { jsonCodec, keyring, testSessions } from './json-codec.js'
import { message } from './messages.js'
import { cleanUp, closeAll, next, problem, rawServer } from './sockets.js'

let tls: TlsCredentials | undefined
beforeAll(async () => {
  tls = await (await makeAuthority()).issue('node')
})
afterEach(closeAll)

const host = '127.0.0.1'
const push: Message = { type: 'rumor', cluster: 'test', sender: message(0).sender, deltas: [] }

/** Creates a node and a busy peer. Connections to the peer wait in a queue until the test calls `accept`. */
const make = async (security: string, inboundIdleTimeoutMs = 120_000) => {
  const start = async () => {
    const credentials$ = new BehaviorSubject(tls!)
    const timeouts = { idleTimeoutMs: 50, connectTimeoutMs: 50, inboundIdleTimeoutMs }
    const transport = nssocketTransport({ ...timeouts, tls: security === 'TLS' ? credentials$ : undefined })
    cleanUp(() => transport.close(0))
    const sessions = testSessions(jsonCodec(), security === 'keys' ? keyring : undefined)
    return { transport, credentials$, address: await transport.listen(sessions, { host, port: 0 }) }
  }
  const node = await start()
  const peer = await start()
  peer.transport.received$.subscribe(({ content, reply }) => 'right' in content && reply(content.right))
  const queue: Socket[] = []
  const kernel = createServer((socket) => queue.push(socket.on('error', () => undefined)))
  await once(kernel.listen(0, host), 'listening')
  cleanUp(() => [kernel.close(), queue.map((socket) => socket.destroy())])

  const queued = async (place: number): Promise<Socket> => {
    while (queue[place] === undefined) await once(kernel, 'connection')
    return queue[place]
  }
  const accept = (socket: Socket): void => {
    const inside = connect(peer.address).on('error', () => undefined)
    cleanUp(() => inside.destroy())
    socket.pipe(inside).pipe(socket)
  }
  /**
   * Resolves once the queued messages have timed out. Without TLS, we detect this by waiting for a later connection to
   * close.
   */
  const timedOut = async (): Promise<unknown> => {
    if (security === 'TLS') return problem(node, 'stalled')
    const other = await rawServer()
    node.transport.send(other.address, message(0), 'new')
    await other.connections(1)
    other.accepted[0]!.socket.write('\n')
    return other.accepted[0]!.closed
  }
  const address = { host, port: (kernel.address() as AddressInfo).port }
  return { node, peer, address, queue, queued, accept, timedOut }
}

describe.each(['no encryption', 'keys', 'TLS'])('with %s, a connection that has never been answered', (security) => {
  test('stays open past its timeout, and gets a reply once the peer accepts it', async () => {
    const { node, address, queue, queued, accept, timedOut } = await make(security)
    node.transport.send(address, message(1))
    const socket = await queued(0)
    await timedOut()
    node.transport.send(address, message(2))
    accept(socket)
    await next(node.transport.received$, ({ content }) => JSON.stringify(content).includes('"exchange":2'))
    expect(queue).toHaveLength(1)
  })

  test('closes when a newer connection is answered first', async () => {
    const { node, address, queued, accept } = await make(security)
    node.transport.send(address, message(1))
    const ended = once((await queued(0)).resume(), 'close')
    node.transport.send(address, message(2), 'new')
    accept(await queued(1))
    expect((await next(node.transport.received$)).content).toMatchObject({ right: message(2) })
    await ended
    node.transport.send(address, message(3))
    await queued(2)
  })

  test('is replaced after inboundIdleTimeoutMs', async () => {
    const { node, address, queue, queued } = await make(security, 100)
    node.transport.send(address, message(1))
    await once((await queued(0)).resume(), 'close')
    node.transport.send(address, message(2))
    await queued(1)
    expect(queue).toHaveLength(2)
  })
})

describe.each(['keys', 'TLS'])('with %s, after an overdue handshake', (security) => {
  test('only the last queued digest is delivered', async () => {
    const { node, peer, address, queued, accept, timedOut } = await make(security)
    for (const waiting of [message(1), push, message(2), push]) node.transport.send(address, waiting)
    const socket = await queued(0)
    await timedOut()
    const arrived = next(peer.transport.received$)
    accept(socket)
    expect((await arrived).content).toMatchObject({ right: message(2) })
  })

  test('a connection with no queued digest closes, and the peer receives nothing', async () => {
    const { node, peer, address, queued, accept, timedOut } = await make(security)
    const told: unknown[] = []
    peer.transport.received$.subscribe((received) => told.push(received))
    peer.transport.problems$.subscribe((one) => told.push(one))
    node.transport.send(address, push)
    const socket = await queued(0)
    await timedOut()
    accept(socket)
    await once(socket, 'close')
    expect(told).toEqual([])
  })
})

describe('renewing a certificate mid-handshake closes the connection', () => {
  test('when the dialling node renews', async () => {
    const { node, address, queued, accept } = await make('TLS')
    node.transport.send(address, message(1))
    const socket = await queued(0)
    await once(socket, 'readable')
    node.credentials$.next(tls!)
    accept(socket)
    await once(socket, 'close')
    expect(socket.readableEnded).toBe(true)
  })

  test('when the accepting peer renews', async () => {
    const { node, peer, address, queued } = await make('TLS')
    node.transport.send(address, message(1))
    const socket = await queued(0)
    const inside = connect(peer.address).on('error', () => undefined)
    cleanUp(() => inside.destroy())
    await once(socket.pipe(inside), 'readable')
    peer.credentials$.next(tls!)
    inside.pipe(socket)
    await once(inside, 'close')
    expect(inside.readableEnded).toBe(true)
  })
})
