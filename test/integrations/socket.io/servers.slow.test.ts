import { LifecycleError } from 'grapevine-rx'
import { createMessages } from 'grapevine-rx/messages'
import { createAdapter } from 'grapevine-rx/socket.io'
import { EMPTY } from 'rxjs'
import { Server } from 'socket.io'
import type { LocalSockets } from '../../../src/integrations/socket.io/namespaces.js'
import { neverMs, type Node, Site, type SiteOptions, withEngine } from './simulated.js'

let site: Site
afterEach(() => site.close())

const start = (options?: SiteOptions) => {
  site = new Site(options)
  return site.startThree()
}

describe('as Socket.IO servers join and leave', () => {
  test("a new server's first client receives events sent right after it connects", async () => {
    const [a, b, c] = await start()
    const client = site.client(site.start('d'))
    client.socket.on('connect', () => [a, b, c].forEach((server) => server.emit('x', server.name)))
    await site.advance(1000)
    expect(client.heard.sort()).toEqual(['a', 'b', 'c'])
  })

  test('an idle server sends no requests when another server fails', async () => {
    const [a] = await start()
    const before = a.gossip.traffic.requests
    site.cluster.crash('c')
    await site.advance(5000)
    expect([...a.gossip.peers.values()].map(({ status }) => status).sort()).toEqual(['alive', 'failed'])
    expect(a.gossip.traffic.requests).toEqual(before)
  })

  test("a server without routeByRoom isn't asked for its rooms", async () => {
    await start({ routeByRoom: true })
    const rooms = jest.fn(() => EMPTY)
    createMessages(site.cluster.start('d'), { namespace: 'socket.io:main' }).answerStream('rooms', rooms)
    await site.advance(1000)
    expect(rooms).not.toHaveBeenCalled()
  })

  test('operations issued before a server has joined reach the other servers in order', async () => {
    const [a] = await start()
    const client = await site.connect(a)
    const fresh = site.start('d')
    fresh.socketsJoin('room')
    fresh.to('room').emit('x', 1)
    expect([(await site.settle(fresh.in('room').fetchSockets())).length, client.heard]).toEqual([1, [1]])
  })

  test('two servers that start together can reach each other by the time their first clients connect', async () => {
    await start()
    site.cluster.startMany(['d', 'e'])
    await site.advance(1000)
    const servers = [site.start('d'), site.start('e')]
    const clients = servers.map((server) => site.client(server))
    await site.until(() => clients.every(({ socket }) => socket.connected))
    for (const server of servers) server.emit('x', server.name)
    await site.advance(1000)
    expect(clients.map(({ heard }) => heard.sort().join())).toEqual(['d,e', 'd,e'])
  })

  test.each([0, 5000])(
    "servers receive each other's first events if they're all created %i ms after their nodes join",
    async (ms) => {
      site = new Site()
      const nodes = site.cluster.startMany(['a', 'b', 'c'])
      await site.until(() => nodes.every(({ status, peers }) => status === 'ready' && peers.size === 2))
      await site.advance(ms)
      const servers = ['a', 'b', 'c'].map((name) => site.start(name))
      const heard: string[] = []
      for (const server of servers) server.on('hello', (from: string) => heard.push(from + server.name))
      for (const server of servers) server.serverSideEmit('hello', server.name)
      await site.advance(1000)
      expect([heard.sort(), site.diagnostics]).toEqual([['ab', 'ac', 'ba', 'bc', 'ca', 'cb'], []])
    },
  )

  test.each([2, 6, 10, 14, 18, 22])(
    "a new server reports no lost events if another server's first emit comes %i ms after its startup",
    async (ms) => {
      const [, b] = await start()
      site.start('d')
      await site.advance(ms)
      b.emit('x', 1)
      await site.advance(1000)
      expect(site.diagnostics).toEqual([])
    },
  )

  test('a new server accepts clients after 5 s if it cannot reach the cluster', async () => {
    await start()
    site.cluster.network.partition(['a', 'b', 'c'], ['d'])
    const client = site.client(site.start('d'))
    await site.advance(5100)
    expect(client.socket.connected).toBe(true)
  })

  test.each(['leave', 'crash'] as const)(
    'a server that restarts with the same name after a %s receives events',
    async (end) => {
      const [a, b] = await start({ routeByRoom: true })
      site.cluster[end]('b')
      await site.until(() => !site.cluster.names.includes('b'))
      await site.settle(b.gossipAdapter.close())
      const client = await site.connect(site.start('b'), ['room'])
      a.to('room').emit('x', 1)
      await site.advance(1000)
      expect([client.heard, await a.sockets.adapter.serverCount()]).toEqual([[1], 3])
    },
  )

  test('a broadcast with acknowledgements does not wait for a server that has crashed', async () => {
    const [a] = await start()
    site.cluster.crash('b')
    expect(await site.settle(a.timeout(neverMs).emitWithAck('ask'))).toEqual([])
  })

  test("a server that leaves while its client hasn't acknowledged a broadcast causes no loss report", async () => {
    const [a, b] = await start()
    const client = await site.connect(b)
    const timedOut = a.timeout(1).emitWithAck('x', 'question')
    await expect(timedOut).rejects.toThrow('timed out')
    await site.until(() => client.heard.length > 0)
    await site.settle(site.shutDown(b))
    await site.advance(1000)
    expect(site.diagnostics).toEqual([])
  })

  test('fetchSockets accepts a timeout passed as a string', async () => {
    const [a, b] = await start()
    await site.connect(b, ['room'])
    const room = a.in('room').timeout('5000' as never)
    expect(await site.settle(room.fetchSockets())).toHaveLength(1)
  })

  test("an adapter doesn't start its node, and can be closed before the node starts", async () => {
    site = new Site()
    const gossip = site.cluster.prepare('a')
    const adapter = createAdapter(gossip)
    await site.settle(adapter.close())
    await expect(adapter.ready()).rejects.toThrow(LifecycleError)
    expect(gossip.status).toBe('idle')
  })

  test('serverCount excludes a node that has closed its adapter', async () => {
    const [a, b] = await start()
    await site.settle(b.gossipAdapter.close())
    await site.advance(1000)
    expect(await a.sockets.adapter.serverCount()).toBe(2)
  })

  test("serverSideEmitWithAck rejects with the responses so far if a server doesn't respond", async () => {
    const [a, b, c] = await start()
    b.on('ask', (answer: (value: string) => void) => answer('b'))
    c.on('ask', () => undefined)
    await expect(site.settle(a.serverSideEmitWithAck('ask'))).rejects.toMatchObject({
      message: 'timeout reached: only 1 responses received out of 2',
      responses: ['b'],
    })
  })

  test('a burst that exceeds maxUnackedBytes is reported by both the sender and the receivers', async () => {
    const [a] = await start({ maxUnackedBytes: 4096 })
    for (let i = 0; i < 20; i++) a.to(`user-${i}`).emit('x', 'x'.repeat(1000))
    await site.advance(100)
    expect(new Set(site.diagnostics.map(({ kind }) => kind))).toEqual(new Set(['messages-lost', 'messages-missed']))
  })
})

describe('Socket.IO adapter under bursts:', () => {
  test('12,000 synchronous 1 KB emits all arrive in order', async () => {
    const [a, b] = await start({ recovery: {} })
    const client = await site.connect(b)
    const sent = Array.from({ length: 12_000 }, (_, i) => String(i).padEnd(1000))
    for (const text of sent) a.emit('x', text)
    await site.advance(2000)
    expect([client.heard.join() === sent.join(), site.diagnostics]).toEqual([true, []])
  })

  test("lost application messages don't disconnect any client", async () => {
    const [a, b] = await start({ recovery: {} })
    const client = await site.connect(b)
    const sender = createMessages(a.gossip, { maxUnackedBytes: 65_536 })
    const receiver = createMessages(b.gossip)
    const gap = jest.fn()
    receiver.gaps$.subscribe(gap)
    await site.settle(Promise.all([sender.ready(), receiver.ready()]))
    for (let i = 0; i < 100; i++) sender.broadcast('warm-cache', 'x'.repeat(10_000))
    a.emit('x', 1)
    await site.advance(2000)
    expect([gap.mock.calls.length, client.socket.connected, client.heard]).toEqual([1, true, [1]])
  })
})

test('clients on remote and local servers receive the same serialized value', async () => {
  const [a, b] = await start()
  const clients = [await site.connect(a), await site.connect(b)]
  const value = [new Date(0), new URL('http://a/'), new Map(), NaN, undefined, { no: undefined, yes: Buffer.from([1]) }]
  a.emit('x', value)
  await site.advance(20)
  const expected = ['1970-01-01T00:00:00.000Z', 'http://a/', {}, null, null, { yes: Buffer.from([1]) }]
  expect(clients.map(({ heard }) => heard)).toEqual([[expected], [expected]])
  expect(value[0]).toBeInstanceOf(Date)
})

test('the adapter honors toJSON on arrays and bigints', async () => {
  const [a, b] = await start()
  const clients = [await site.connect(a), await site.connect(b)]
  // Applications often patch this in so they can serialize database IDs.
  Object.assign(BigInt.prototype, {
    toJSON(this: bigint) {
      return this.toString()
    },
  })
  try {
    a.emit('x', [Object.assign([1], { toJSON: () => 'list' }), { id: 7n }])
  } finally {
    Reflect.deleteProperty(BigInt.prototype, 'toJSON')
  }
  await site.advance(20)
  expect(clients.map(({ heard }) => heard)).toEqual([[['list', { id: '7' }]], [['list', { id: '7' }]]])
})

describe('with two Socket.IO servers on one node', () => {
  const second = ({ gossip }: Node, options = {}): Server =>
    withEngine(new Server({ adapter: createAdapter(gossip, options) }))

  test('servers with different adapter names are isolated from each other', async () => {
    const [a, b] = await start()
    const staffA = second(a, { name: 'staff' })
    const staffB = second(b, { name: 'staff' })
    await site.advance(1000)
    const customer = await site.connect(b)
    const colleague = await site.connect(staffB)
    staffA.emit('x', 'for staff')
    a.emit('x', 'for customers')
    const found = await site.settle(staffA.fetchSockets())
    await site.advance(20)
    expect([customer.heard, colleague.heard, found.length]).toEqual([['for customers'], ['for staff'], 1])
  })

  test('createAdapter rejects a duplicate name until the first adapter has closed', async () => {
    const [a] = await start()
    expect(() => second(a)).toThrow(LifecycleError)
    await site.settle(a.gossipAdapter.close())
    expect(() => second(a)).not.toThrow()
  })

  test('an adapter can be reused for a second server only after the first server has closed', async () => {
    const [a] = await start()
    expect(() => new Server({ adapter: a.gossipAdapter })).toThrow('give each server its own')
    await a.close()
    expect(() => new Server({ adapter: a.gossipAdapter })).not.toThrow()
  })

  test.each([
    [{ name: 'a/b' }, 'option "name" must be'],
    [{ routeByRoom: 'yes' }, 'option "routeByRoom" must be'],
    [{ routeByRooms: true }, 'did you mean "routeByRoom"?'],
    [{ name: 'staff', maxPayloadBytes: 1 }, 'option "maxPayloadBytes" must be'],
  ])('createAdapter rejects the invalid options %j', (options, message) => {
    site = new Site()
    const a = site.start('a')
    expect(() => second(a, options)).toThrow(message)
  })
})

describe('with routeByRoom', () => {
  /** Returns an array that records a server's name each time it receives a packet for the main namespace. */
  const watch = (servers: readonly Node[]): string[] => {
    const receivers: string[] = []
    for (const { name, sockets } of servers) {
      const adapter = sockets.adapter as typeof sockets.adapter & LocalSockets
      const deliver = adapter.deliver.bind(adapter)
      adapter.deliver = (...all) => {
        receivers.push(name)
        deliver(...all)
      }
    }
    return receivers
  }

  test('a packet is sent only to servers that currently have a socket in its room', async () => {
    const [a, b, c] = await start({ routeByRoom: true })
    await site.connect(a, ['local'])
    const client = await site.connect(b, ['remote'])
    const receivers = watch([b, c])
    for (const room of ['local', 'remote', 'empty']) a.to(room).emit('x')
    void client.onServer().leave('remote')
    await site.advance(20)
    a.to('remote').emit('x')
    await site.advance(20)
    expect(receivers).toEqual(['b'])
  })

  test('a socket receives an event emitted after its join resolves, even if another join is in flight on a slow link', async () => {
    const [a, b] = await start({ routeByRoom: true })
    const first = await site.connect(b)
    const second = await site.connect(b)
    site.cluster.network.setLink('b', 'a', { latencyMs: 300 })
    void first.onServer().join('room')
    void second
      .onServer()
      .join('room')
      ?.then(() => a.to('room').emit('x', 1))
    await site.advance(600)
    expect([first.heard, second.heard]).toEqual([[1], [1]])
  })

  test("an emit to a socket's ID arrives right after the socket connects", async () => {
    const [a, b] = await start({ routeByRoom: true })
    b.on('connection', ({ id }) => a.to(id).emit('x', 1))
    const client = await site.connect(b)
    expect(client.heard).toEqual([1])
  })

  test('a server without the option still exchanges room packets with the others', async () => {
    const [a] = await start({ routeByRoom: true })
    const plain = site.start('d', { routeByRoom: false })
    const clients = [await site.connect(a, ['room']), await site.connect(plain, ['room'])]
    for (const server of [a, plain]) server.to('room').emit('x', server.name)
    await site.advance(20)
    expect(clients.map(({ heard }) => heard.sort().join())).toEqual(['a,d', 'a,d'])
  })

  test("after a pause, a server's emit reaches a socket that joined the room during the pause", async () => {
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

  test('an event emitted during an undetected partition still reaches a socket that joined the room on the other side', async () => {
    const [a, b] = await start({ routeByRoom: true })
    const client = await site.connect(b)
    site.cluster.network.partition(['a'])
    await site.settle(Promise.resolve(client.onServer().join('room')))
    a.to('room').emit('x', 1)
    expect(a.gossip.peers.get(b.gossip.name)?.status).toBe('alive')
    site.cluster.network.heal()
    await site.advance(10_000)
    expect(client.heard).toEqual([1])
  })

  test("a socket that joins a room during a partition gets the room's packets after the heal, and routing resumes", async () => {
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

describe.each([false, true])('with untrusted client input (routeByRoom: %s)', (routeByRoom) => {
  const namespace = `/${'n'.repeat(7000)}`

  /** Runs `action`, waits 500 ms, and returns the total bytes that the servers sent, including gossip. */
  const bytesDuring = async (servers: readonly Node[], action: () => unknown): Promise<number> => {
    const total = (): number => servers.reduce((sum, { gossip }) => sum + gossip.traffic.sent.bytes, 0)
    const before = total()
    await action()
    await site.advance(500)
    return total() - before
  }

  test('unusual room and namespace names work without errors', async () => {
    const [a, b] = await start({ routeByRoom, recovery: {} })
    const rooms = ['r'.repeat(5000), '', '__proto__', '\0\ud800', 7, null, { toString: 1 }] as string[]
    b.of(/^\/n/).on('connection', (socket) => socket.emit('welcome'))
    const client = await site.connect(b, rooms, namespace)
    rooms.forEach((room, i) => a.of(namespace).to([room]).emit('x', i))
    a.of(namespace).except(rooms[0]!).emit('x', 'excepted')
    await site.advance(20)
    client.drop()
    a.of(namespace).to(rooms[0]!).emit('x', 7)
    a.of(namespace).except(rooms[0]!).emit('x', 'excepted')
    expect(await site.reconnect(client, a)).toBe(true)
    expect([client.heard, site.diagnostics]).toEqual([[0, 1, 2, 3, 4, 5, 6, 7], []])
  })

  test.each([
    { pid: 'p', offset: 'o' },
    { pid: 'p'.repeat(7000), offset: 'o' },
    { pid: 'p', offset: 'o'.repeat(7000) },
  ])("a rejected client's oversized namespace, session ID or offset isn't sent to other servers (%#)", async (auth) => {
    const servers = await start({ routeByRoom, recovery: {} })
    servers[0].of(/^\/n/).use((_, next) => next(new Error('log in first')))
    const refused = jest.fn()
    const bytes = await bytesDuring(servers, () =>
      Object.assign(site.client(servers[0], namespace).socket, { auth }).on('connect_error', refused),
    )
    expect([refused.mock.calls.length, bytes < 7000]).toEqual([1, true])
  })

  test("emitting, recovering and fetching other sockets don't send an oversized room name or handshake to other servers", async () => {
    const servers = await start({ routeByRoom, recovery: {} })
    const [a, b] = servers
    const long = 'x'.repeat(50_000)
    const client = await site.connect(a, [long])
    const other = site.client(a)
    other.socket.auth = { long }
    await site.advance(50)
    const bytes = await bytesDuring(servers, async () => {
      b.to(long).emit('x', 1)
      const found = await site.settle(b.except(long).fetchSockets())
      client.drop()
      expect([found.length, client.heard, await site.reconnect(client, b)]).toEqual([1, [1], false])
    })
    expect(bytes).toBeLessThan(long.length / 2)
  })
})
