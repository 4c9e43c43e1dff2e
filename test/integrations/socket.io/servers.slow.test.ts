import { ConfigError } from 'grapevine-rx'
import { createAdapter } from 'grapevine-rx/socket.io'
import { Server } from 'socket.io'
import { type Node, Site, type SiteOptions, withEngine } from './simulated.js'

let site: Site
afterEach(() => site.close())

const start = (options?: SiteOptions) => (site = new Site(options)).startThree()

describe('servers that come and go', () => {
  test('the first client of a new server gets an event that is sent right after it has connected', async () => {
    const [a, b, c] = await start()
    const client = site.client(await site.start('d'))
    client.socket.on('connect', () => [a, b, c].forEach((server) => server.emit('x', server.name)))
    await site.advance(1000)
    expect(client.heard.sort()).toEqual(['a', 'b', 'c'])
  })

  test('the operations of a server that has not joined yet reach the other servers in order', async () => {
    const [a] = await start()
    const client = await site.connect(a)
    const fresh = await site.start('d')
    fresh.socketsJoin('room')
    fresh.to('room').emit('x', 1)
    expect([(await site.settle(fresh.in('room').fetchSockets())).length, client.heard]).toEqual([1, [1]])
  })

  test('two servers that start together know each other when their first clients have connected', async () => {
    await start()
    site.cluster.startMany(['d', 'e'])
    await site.advance(1000)
    const servers = [await site.start('d'), await site.start('e')]
    const clients = servers.map((server) => site.client(server))
    await site.until(() => clients.every(({ socket }) => socket.connected))
    for (const server of servers) server.emit('x', server.name)
    await site.advance(1000)
    expect(clients.map(({ heard }) => heard.sort().join())).toEqual(['d,e', 'd,e'])
  })

  test('a new server accepts clients after 5 s if it cannot reach the cluster', async () => {
    await start()
    site.cluster.network.partition(['a', 'b', 'c'], ['d'])
    const client = site.client(await site.start('d'))
    await site.advance(5100)
    expect(client.socket.connected).toBe(true)
  })

  test.each(['leave', 'crash'] as const)('a server that returns under its name after a %s gets events', async (end) => {
    const [a, b] = await start({ routeByRoom: true })
    site.cluster[end]('b')
    await site.until(() => !site.cluster.names.includes('b'))
    await site.settle(b.messages.close())
    const client = await site.connect(await site.start('b'), ['room'])
    a.to('room').emit('x', 1)
    await site.advance(1000)
    expect([client.heard, await a.sockets.adapter.serverCount()]).toEqual([[1], 3])
  })

  test('a broadcast with acknowledgements does not wait for a server that has crashed', async () => {
    const [a] = await start()
    site.cluster.crash('b')
    expect(await site.settle(a.timeout(50_000).emitWithAck('ask'))).toEqual([])
  })

  test('a node that has closed its messages is no server', async () => {
    const [a, b] = await start()
    await site.settle(b.messages.close())
    await site.advance(1000)
    expect(await a.sockets.adapter.serverCount()).toBe(2)
  })

  test('a server that does not answer leaves an error and the answers of the others after 5 s', async () => {
    const [a, b, c] = await start()
    b.on('ask', (answer: (value: string) => void) => answer('b'))
    c.on('ask', () => undefined)
    await expect(site.settle(a.serverSideEmitWithAck('ask'))).rejects.toMatchObject({
      message: 'timeout reached: only 1 responses received out of 2',
      responses: ['b'],
    })
  })

  test('a packet above maxPayloadBytes reaches only the clients of its server, and causes a diagnostic', async () => {
    const [a, b] = await start({ messages: { maxPayloadBytes: 4096 } })
    const clients = [await site.connect(a), await site.connect(b)]
    a.emit('x', 'x'.repeat(5000))
    await site.advance(100)
    expect(clients.map(({ heard }) => heard.length)).toEqual([1, 0])
    expect(site.diagnostics.map(({ kind }) => kind)).toContain('messages-lost')
  })

  test('a burst beyond maxUnconfirmedBytes causes a diagnostic on the sender and on the receivers', async () => {
    const [a] = await start({ messages: { maxUnconfirmedBytes: 4096 } })
    for (let i = 0; i < 20; i++) a.to(`user-${i}`).emit('x', 'x'.repeat(1000))
    await site.advance(100)
    expect(new Set(site.diagnostics.map(({ kind }) => kind))).toEqual(new Set(['messages-lost', 'messages-missed']))
  })
})

describe('two servers on one node', () => {
  const second = ({ gossip, messages }: Node, options = {}): Server =>
    withEngine(new Server({ adapter: createAdapter(gossip, messages, options) }))

  test('servers with different names stay apart', async () => {
    const [a, b] = await start()
    const [staffA, staffB] = [second(a, { name: 'staff' }), second(b, { name: 'staff' })]
    await site.advance(1000)
    const [customer, colleague] = [await site.connect(b), await site.connect(staffB)]
    staffA.emit('x', 'for staff')
    a.emit('x', 'for customers')
    const found = await site.settle(staffA.fetchSockets())
    await site.advance(20)
    expect([customer.heard, colleague.heard, found.length]).toEqual([['for customers'], ['for staff'], 1])
  })

  test('a second server with the same name is refused until the first has closed', async () => {
    const [a] = await start()
    expect(() => second(a)).toThrow(ConfigError)
    await a.close()
    expect(() => second(a)).not.toThrow()
  })

  test.each([
    [{ name: 'a/b' }, 'option "name" must be'],
    [{ routeByRoom: 'yes' }, 'option "routeByRoom" must be'],
    [{ routeByRooms: true }, 'did you mean "routeByRoom"?'],
    [{ routeByRoom: true }, 'has a Socket.IO server with the name "main" already'],
  ])('the options %j are refused', async (options, message) => {
    site = new Site()
    const a = await site.start('a')
    expect(() => second(a, options)).toThrow(message)
  })
})

describe('routing by room', () => {
  /** The names of the servers that get packets from now on, once for each packet. */
  const watch = (servers: readonly Node[]): string[] => {
    const receivers: string[] = []
    for (const { name, messages } of servers) messages.of$('grapevine-rx/io/main').subscribe(() => receivers.push(name))
    return receivers
  }

  test('a packet goes only to the servers that have its room, until the last socket has left it', async () => {
    const [a, b, c] = await start({ routeByRoom: true })
    await site.connect(a, ['local'])
    const client = await site.connect(b, ['remote'])
    const receivers = watch([a, b, c])
    for (const room of ['local', 'remote', 'empty']) a.to(room).emit('x')
    a.of('/other').to('remote').emit('x')
    void client.onServer().leave('remote')
    await site.advance(20)
    a.to('remote').emit('x')
    await site.advance(20)
    expect(receivers).toEqual(['b'])
  })

  test('an emit after an awaited join arrives, also over a slow link and for the second socket in the room', async () => {
    const [a, b] = await start({ routeByRoom: true })
    const [first, second] = [await site.connect(b), await site.connect(b)]
    site.cluster.network.setLink('b', 'a', { latencyMs: 300 })
    void first.onServer().join('room')
    void second
      .onServer()
      .join('room')
      ?.then(() => a.to('room').emit('x', 1))
    await site.advance(600)
    expect([first.heard, second.heard]).toEqual([[1], [1]])
  })

  test('an emit to the id of a socket that has just connected arrives', async () => {
    const [a, b] = await start({ routeByRoom: true })
    b.on('connection', ({ id }) => a.to(id).emit('x', 1))
    const client = await site.connect(b)
    expect(client.heard).toEqual([1])
  })

  test('a server without the option gets all packets, and its own reach the others', async () => {
    const [a] = await start({ routeByRoom: true })
    const plain = await site.start('d', { routeByRoom: false })
    const clients = [await site.connect(a, ['room']), await site.connect(plain, ['room'])]
    for (const server of [a, plain]) server.to('room').emit('x', server.name)
    await site.advance(20)
    expect(clients.map(({ heard }) => heard.sort().join())).toEqual(['a,d', 'a,d'])
  })

  test('a server that wakes from a pause reaches a room that was joined meanwhile', async () => {
    const [a, b] = await start({ routeByRoom: true })
    const client = await site.connect(b)
    site.cluster.pause('a')
    await site.advance(8000)
    await site.settle(Promise.resolve(client.onServer().join('room')))
    site.cluster.time('a').whenRunning(() => a.to('room').emit('x', 1))
    site.cluster.resume('a')
    await site.advance(3000)
    expect(client.heard).toEqual([1])
  })

  test('a room that was joined during a partition gets its packets afterwards, and routing resumes', async () => {
    const [a, b, c] = await start({ routeByRoom: true })
    const client = await site.connect(b)
    site.cluster.network.partition(['a'], ['b', 'c'])
    await site.advance(15_000)
    await site.settle(Promise.resolve(client.onServer().join('room')))
    a.to('room').emit('x', 1)
    site.cluster.network.heal()
    await site.advance(20_000)
    const receivers = watch([b, c])
    a.to('room').emit('x', 2)
    await site.advance(20)
    expect([client.heard, receivers]).toEqual([[1, 2], ['b']])
  })
})

test.each([false, true])('no name that a client chooses raises an error (routeByRoom: %s)', async (routeByRoom) => {
  const [a, b] = await start({ routeByRoom, recovery: {} })
  const namespace = `/${'n'.repeat(7000)}`
  const rooms = ['r'.repeat(500_000), '', '__proto__', '\0\ud800', 7, null, { toString: 1 }] as string[]
  b.of(/^\/n/).on('connection', (socket) => socket.emit('welcome'))
  const client = await site.connect(b, rooms, namespace)
  rooms.slice(0, -1).forEach((room, i) => a.of(namespace).to([room]).emit('x', i))
  await site.advance(20)
  client.drop()
  expect([await site.reconnect(client, a), client.heard, site.diagnostics]).toEqual([true, [0, 1, 2, 3, 4, 5], []])
})
