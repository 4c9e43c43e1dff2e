import { BindError, ConfigError } from '../../../../src/lib/errors.js'
import { bindError } from '../../../../src/lib/ports.js'
import { nssocketTransport } from '../../../../src/gossip/network/transport/tcp/transport.js'
import { jsonCodec, testSessions } from './json-codec.js'
import { lineOf, message } from './messages.js'
import { closeAll, listening, next, problem, rawClient, rawServer, unusedAddress } from './sockets.js'

afterEach(closeAll)

describe('listen() on the TCP transport', () => {
  test('rejects with advice if the port is in use', async () => {
    const { address } = await listening()
    const second = nssocketTransport().listen(testSessions(), address)
    await expect(second).rejects.toThrow(BindError)
    await expect(second).rejects.toThrow(`cannot listen on 127.0.0.1:${address.port}: the port is in use; stop`)
  })

  test('rejects for an address that belongs to another machine', async () => {
    const elsewhere = nssocketTransport().listen(testSessions(), { host: '192.0.2.1', port: 0 })
    await expect(elsewhere).rejects.toThrow(BindError)
    await expect(elsewhere).rejects.toThrow('address does not belong to this machine')
  })

  test('rejects for a name that does not resolve', async () => {
    const unknown = nssocketTransport().listen(testSessions(), { host: 'nowhere.invalid', port: 0 })
    await expect(unknown).rejects.toThrow(BindError)
  })

  test('rejects for an invalid host or port', async () => {
    await expect(nssocketTransport().listen(testSessions(), { host: '127.0.0.1', port: 99_999 })).rejects.toThrow(
      BindError,
    )
    await expect(nssocketTransport().listen(testSessions(), { host: '', port: 0 })).rejects.toThrow(BindError)
  })

  test('gives advice if permission is denied', () => {
    const error = bindError({ host: '::', port: 80 }, Object.assign(new Error('listen EACCES'), { code: 'EACCES' }))
    expect(error.message).toBe(
      'cannot listen on [::]:80: permission denied; choose a port above 1023 that the system has not reserved',
    )
    expect(error.cause).toMatchObject({ code: 'EACCES' })
  })

  test('can be retried after a BindError', async () => {
    const { address } = await listening()
    const transport = nssocketTransport()
    await expect(transport.listen(testSessions(), address)).rejects.toThrow(BindError)
    expect((await transport.listen(testSessions(), { ...address, port: 0 })).port).toBeGreaterThan(0)
    await transport.close()
  })
})

describe('nssocketTransport', () => {
  test.each([
    ['connectTimeoutMs', 0],
    ['maxQueuedBytes', Number.NaN],
    ['idleTimeoutMs', 2 ** 31],
    ['maxInboundConnections', 1.5],
  ])('throws a ConfigError if %s is %d', (name, value) => {
    expect(() => nssocketTransport({ [name]: value })).toThrow(ConfigError)
  })
})

describe('closing the TCP transport', () => {
  test('delivers queued messages, even if the connection is still being established', async () => {
    const server = await rawServer()
    const node = await listening()
    node.transport.send(server.address, message(1, 'x'.repeat(200_000)))
    await node.transport.close(10_000)
    expect(await server.accepted[0]!.heard).toBe(lineOf(message(1, 'x'.repeat(200_000))))
  })

  test('does not wait beyond flushMs for slow readers [slow]', async () => {
    const server = await rawServer()
    server.server.on('connection', (socket) => socket.pause())
    const node = await listening({ maxQueuedBytes: 100_000_000, lingerMs: 1_000_000 }, jsonCodec(50_000_000))
    node.transport.send(server.address, message(1, 'x'.repeat(40_000_000)))
    await server.connections(1)
    await node.transport.close(20)
  })

  test('does not wait beyond flushMs for pending dials', async () => {
    const node = await listening({ connectTimeoutMs: 1_000_000, lookup: () => new Promise(() => undefined) })
    node.transport.send({ host: 'peer.test', port: 9000 }, message(1))
    await node.transport.close(20)
  })

  test('frees the port and closes inbound connections', async () => {
    const node = await listening({}, jsonCodec(), await unusedAddress())
    const raw = await rawClient(node.address)
    await node.transport.close()
    await raw.closed
    await listening({}, jsonCodec(), node.address)
  })

  test('rejects a pending listen(), and leaves the port free', async () => {
    const transport = nssocketTransport()
    const address = await unusedAddress()
    const bound = transport.listen(testSessions(), address)
    let settled = false
    bound.catch(() => {
      settled = true
    })
    await transport.close()
    expect(settled).toBe(true)
    await expect(bound).rejects.toThrow(BindError)
    await listening({}, jsonCodec(), address)
  })

  test('works from inside a received$ subscriber', async () => {
    const node = await listening()
    const closed = new Promise<void>((done) => {
      node.transport.received$.subscribe({ next: () => void node.transport.close(), complete: done })
    })
    const raw = await rawClient(node.address)
    raw.socket.write(lineOf(message(1)) + lineOf(message(2)))
    await closed
  })

  test('emits pending problems before problems$ completes', async () => {
    const node = await listening()
    const told = problem(node, 'unreachable')
    node.transport.send({ host: '127.0.0.1', port: 0 }, message(1))
    await node.transport.close()
    await told
  })
})

test('send() before listen() reports a problem instead of throwing', async () => {
  const transport = nssocketTransport()
  const told = next(transport.problems$)
  transport.send({ host: '127.0.0.1', port: 9000 }, message(1))
  expect(await told).toMatchObject({ kind: 'unreachable', detail: 'sent before listening' })
})
