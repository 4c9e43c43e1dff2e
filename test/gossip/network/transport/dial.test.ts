import { startNode } from '../../../support/processes.js'
import { lineOf, message } from './messages.js'
import { cleanUp, closeAll, listening, next, problem, rawClient, rawServer, unusedAddress } from './sockets.js'

afterEach(closeAll)

const acceptNothing = `
  const server = require('node:net').createServer()
  server.listen({ host: '0.0.0.0', port: 0, backlog: 1 }, () => {
    require('node:fs').writeSync(1, String(server.address().port))
    process.kill(process.pid, 'SIGSTOP')
  })`

/** Returns a port on which TCP handshakes go unanswered, on every loopback address. */
const silentPort = async (): Promise<number> => {
  const stopped = startNode(['-e', acceptNothing], { stdio: ['ignore', 'pipe', 'inherit'] })
  cleanUp(() => stopped.kill('SIGKILL'))
  const printed = await stopped.prints(/\d/)
  const address = { host: '127.0.0.1', port: Number(printed) }
  await rawClient(address)
  for (let i = 0; i < 8; i++) rawClient(address).catch(() => undefined)
  return address.port
}

describe('when dialling a host, the transport', () => {
  test('resolves its name again for each new connection [needs 127.0.0.2]', async () => {
    const one = await rawServer(await unusedAddress())
    const port = one.address.port
    const two = await rawServer({ host: '127.0.0.2', port })
    let current = '127.0.0.1'
    const asked: string[] = []
    const node = await listening({
      lookup: async (host) => {
        asked.push(host)
        return [current]
      },
    })
    node.transport.send({ host: 'peer.test', port }, message(1))
    await one.connections(1)
    // The peer comes back at a different address.
    current = '127.0.0.2'
    one.accepted[0]!.socket.end()
    await one.accepted[0]!.closed
    node.transport.send({ host: 'peer.test', port }, message(2))
    await two.connections(1)
    expect(asked).toEqual(['peer.test', 'peer.test'])
  })

  test('skips the lookup for an IP address', async () => {
    const server = await rawServer()
    const node = await listening({ lookup: () => Promise.reject(new Error('not asked')) })
    node.transport.send(server.address, message(1))
    await server.connections(1)
  })

  test('picks one of several addresses at random [needs 127.0.0.2]', async () => {
    const one = await rawServer(await unusedAddress())
    const port = one.address.port
    const two = await rawServer({ host: '127.0.0.2', port })
    const lookup = async (): Promise<string[]> => ['127.0.0.1', '127.0.0.2']
    const first = await listening({ lookup, random: () => 0 })
    const last = await listening({ lookup, random: () => 0.99 })
    first.transport.send({ host: 'peer.test', port }, message(1))
    last.transport.send({ host: 'peer.test', port }, message(2))
    await Promise.all([one.connections(1), two.connections(1)])
  })

  test('tries the next address if one refuses the connection [needs 127.0.0.2]', async () => {
    const server = await rawServer(await unusedAddress('127.0.0.2'))
    const node = await listening({ lookup: async () => ['127.0.0.3', '127.0.0.2'], random: () => 0 })
    node.transport.send({ host: 'peer.test', port: server.address.port }, message(1))
    await server.connections(1)
    await node.transport.close()
    expect(await server.accepted[0]!.heard).toBe(lineOf(message(1)))
  })

  test("ignores lookup results that aren't IP addresses", async () => {
    const node = await listening({ lookup: async () => ['', '999.1.1.1', '/var/run/socket'] })
    const told = problem(node, 'unreachable')
    node.transport.send({ host: 'peer.test', port: 9000 }, message(1))
    expect(await told).toMatchObject({ detail: 'peer.test has no address' })
  })
})

describe('when a peer is unreachable, the transport', () => {
  test('reports refused: true if the port is closed', async () => {
    const unused = await unusedAddress()
    const node = await listening()
    const told = problem(node, 'unreachable')
    node.transport.send(unused, message(1))
    expect(await told).toMatchObject({
      address: `127.0.0.1:${unused.port}`,
      outbound: true,
      refused: true,
      detail: expect.stringContaining('ECONNREFUSED') as string,
    })
  })

  // Linux has no route for TCP to a multicast address.
  test.each([
    [['127.0.0.1', 'ff0e::1'], true],
    [['ff0e::1'], false],
  ])('tries %j, the last of which has no route, and reports refused: %s [needs Linux]', async (addresses, refused) => {
    const { port } = await unusedAddress()
    const node = await listening({ lookup: async () => addresses })
    const told = problem(node, 'unreachable')
    node.transport.send({ host: 'peer.test', port }, message(1))
    expect(await told).toMatchObject({ refused })
  })

  test("reports a host name that doesn't resolve", async () => {
    const node = await listening({ lookup: () => Promise.reject(new Error('ENOTFOUND')) })
    const told = problem(node, 'unreachable')
    node.transport.send({ host: 'nowhere.test', port: 9000 }, message(1))
    expect(await told).toMatchObject({ address: 'nowhere.test:9000', refused: false, detail: 'ENOTFOUND' })
  })

  test('reports a lookup that times out', async () => {
    const node = await listening({ connectTimeoutMs: 20, lookup: () => new Promise(() => undefined) })
    const told = problem(node, 'unreachable')
    node.transport.send({ host: 'slow.test', port: 9000 }, message(1))
    expect(await told).toMatchObject({ refused: false, detail: 'slow.test did not resolve within 20 ms' })
  })

  // Linux drops new handshakes while the process's accept queue is full.
  test('reports a TCP handshake that times out [needs Linux]', async () => {
    const node = await listening({ connectTimeoutMs: 50 })
    const told = problem(node, 'unreachable')
    node.transport.send({ host: '127.0.0.1', port: await silentPort() }, message(1))
    expect(await told).toMatchObject({ refused: false, detail: 'no answer in 50 ms' })
  })

  test("splits the connect timeout across the peer's addresses [needs Linux]", async () => {
    const lookup = async (): Promise<string[]> => ['127.0.0.1', '127.0.0.2', '127.0.0.3']
    const node = await listening({ connectTimeoutMs: 60, lookup })
    const told = problem(node, 'unreachable')
    node.transport.send({ host: 'peer.test', port: await silentPort() }, message(1))
    expect((await told).detail).toBe('no answer in 20 ms; no answer in 20 ms; no answer in 20 ms')
  })

  test.each([
    ['port 0', { host: '127.0.0.1', port: 0 }],
    ['an out-of-range port', { host: '127.0.0.1', port: 99_999 }],
    ['an invalid host name', { host: 'no host', port: 9000 }],
    ['an empty host', { host: '', port: 9000 }],
  ])('reports %s instead of throwing from send()', async (_what, address) => {
    const node = await listening()
    const told = problem(node, 'unreachable')
    node.transport.send(address, message(1))
    expect(await told).toMatchObject({ outbound: true, refused: false })
  })

  test('delivers the next message once the peer starts listening', async () => {
    const unused = await unusedAddress()
    const node = await listening()
    const told = problem(node, 'unreachable')
    node.transport.send(unused, message(1))
    await told
    const back = await listening({}, undefined, unused)
    const received = next(back.transport.received$)
    node.transport.send(unused, message(2))
    expect((await received).content).toMatchObject({ right: message(2) })
  })
})
