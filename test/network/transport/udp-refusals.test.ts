import { type RemoteInfo, Socket } from 'node:dgram'
import { once } from 'node:events'
import { fromEvent } from 'rxjs'
import type { DigestMessage, Message } from '../../../src/core/protocol/message.js'
import { answer, heardBy, portCheckAt, portChecksAt, listeningUdp, rawUdp } from './datagrams.js'
import { jsonCodec } from './json-codec.js'
import { message } from './messages.js'
import { closeAll, next, problem, several, unusedAddress } from './sockets.js'

afterEach(closeAll)

// test/package/closed-ports.mjs shows the same on Bun itself.
describe('a socket that fails a send with the refusal of an earlier datagram', () => {
  const refuse = (...args: unknown[]): void => {
    const sent = args.at(-1) as (error: Error) => void
    queueMicrotask(() => sent(Object.assign(new Error('send ECONNREFUSED'), { code: 'ECONNREFUSED' })))
  }
  afterEach(() => jest.restoreAllMocks())

  test('sends the datagram again', async () => {
    const [a, b] = [await listeningUdp(), await listeningUdp()]
    jest.spyOn(Socket.prototype, 'send').mockImplementationOnce(refuse).mockImplementationOnce(refuse)
    const arrived = next(b.transport.received$)
    a.transport.send(b.address, message(1))
    expect(await arrived).toMatchObject({ content: { right: message(1) } })
  })

  test('gives up if that never ends, and does not report the receiver as refusing', async () => {
    const [a, b] = [await listeningUdp({ refusalWaitMs: 0 }), await listeningUdp()]
    jest.spyOn(Socket.prototype, 'send').mockImplementation(refuse)
    const told = problem(a, 'unreachable')
    a.transport.send(b.address, message(1))
    expect(await told).toMatchObject({ refused: false })
  })
})

describe('port checks over UDP', () => {
  test('a digest to a closed port is reported as refused', async () => {
    const node = await listeningUdp()
    const address = await unusedAddress()
    const told = problem(node, 'unreachable')
    node.transport.send(address, message(1))
    expect(await told).toMatchObject({ address: `127.0.0.1:${address.port}`, refused: true, outbound: true })
  })

  test('a refusal over IPv6 is reported under the dialled name', async () => {
    const node = await listeningUdp({ lookup: async () => ['::1'] }, jsonCodec(), { host: '::1', port: 0 })
    const unused = await unusedAddress('::1')
    const told = problem(node, 'unreachable')
    node.transport.send({ host: 'peer.test', port: unused.port }, message(1))
    expect(await told).toMatchObject({ address: `peer.test:${unused.port}`, refused: true })
  })

  test.each([
    ['127.0.0.1', '127.0.0.1'],
    ['::1', '0:0:0:0:0:0:0:1'],
  ])('a reply from %s ends the check of %s, so the next digest starts a new one', async (host, dialled) => {
    const node = await listeningUdp({ refusalWaitMs: 60_000 }, jsonCodec(), { host, port: 0 })
    const { socket, address } = await rawUdp(host)
    const checks = portChecksAt(socket)
    for (const exchange of [1, 2]) {
      node.transport.send({ ...address, host: dialled }, message(exchange))
      await portCheckAt(socket)
      socket.send(JSON.stringify(answer(exchange)), node.address.port, host)
      await next(node.transport.received$)
    }
    expect(checks()).toBe(2)
  })

  test('a check is not taken for a message', async () => {
    const a = await listeningUdp()
    const b = await listeningUdp()
    const { socket } = await rawUdp()
    const arrived = several(b.transport.received$, 2)
    socket.send('\n', b.address.port, b.address.host, () => {
      a.transport.send(b.address, message(1))
      a.transport.send(b.address, message(2))
    })
    for (const { content, from } of await arrived) {
      expect(content).toMatchObject({ right: { type: 'digest' } })
      expect(from).toBe(`127.0.0.1:${a.address.port}`)
    }
  })

  test('only digests are followed by a check, and none if checks are disabled', async () => {
    const asking = await listeningUdp()
    const silent = await listeningUdp({ refusalWaitMs: 0 })
    const [first, second, third] = [await rawUdp(), await rawUdp(), await rawUdp()]
    const { cluster, sender } = message(1) as DigestMessage
    const rumor: Message = { type: 'rumor', cluster, sender, deltas: [] }
    const checks = [portChecksAt(first.socket), portChecksAt(second.socket)]
    const check = portCheckAt(third.socket)
    silent.transport.send(first.address, message(1))
    asking.transport.send(second.address, rumor)
    asking.transport.send(third.address, message(1))
    await check
    expect(checks.map((count) => count())).toEqual([0, 0])
  })

  test('a name with several addresses is not checked, because one refusal would count for all', async () => {
    const lookup = async (): Promise<string[]> => ['::1', '127.0.0.1']
    const node = await listeningUdp({ lookup, random: () => 0.99 }, jsonCodec(), { host: '::', port: 0 })
    const { socket, address } = await rawUdp()
    const other = await rawUdp()
    const checks = portChecksAt(socket)
    const question = next(heardBy(socket), (text) => text !== '\n')
    node.transport.send({ host: 'both.test', port: address.port }, message(1))
    await question
    const check = portCheckAt(other.socket)
    node.transport.send(other.address, message(2))
    await check
    expect(checks()).toBe(0)
  })

  test('at most 64 checks run at once', async () => {
    const node = await listeningUdp({ refusalWaitMs: 60_000 })
    const asked = await Promise.all(Array.from({ length: 80 }, () => rawUdp()))
    const checks = asked.map(({ socket }) => portChecksAt(socket))
    const checked = Promise.all(asked.slice(0, 64).map(({ socket }) => portCheckAt(socket)))
    for (const { address } of asked) node.transport.send(address, message(1))
    await checked
    // A check would arrive before the mark.
    const others = asked.slice(64).map(({ socket, address }) => {
      const mark = next(heardBy(socket), (text) => text === 'mark')
      socket.send('mark', address.port, address.host)
      return mark
    })
    await Promise.all(others)
    expect(checks.map((count) => count())).toEqual(asked.map((_, i) => (i < 64 ? 1 : 0)))
  })

  test('closing the transport closes the socket of a check', async () => {
    const node = await listeningUdp({ refusalWaitMs: 60_000 })
    const { socket, address } = await rawUdp()
    const checked = next(
      fromEvent(socket, 'message', (_: Buffer, { port }: RemoteInfo) => port),
      (port) => port !== node.address.port,
    )
    node.transport.send(address, message(1))
    const port = await checked
    await node.transport.close()
    const refused = once(socket, 'error')
    socket.connect(port, '127.0.0.1', () => socket.send('anybody?'))
    expect(await refused).toMatchObject([{ code: 'ECONNREFUSED' }])
  })
})
