import { BoundedMap } from '../../../src/lib/pure/bounded-map.js'
import { seededRandom } from '../../../src/lib/random.js'
import { type Client, neverMs, type Node, Site, type SiteOptions } from './simulated.js'

let site: Site
afterEach(() => site.close())

/** Starts three servers with recovery enabled, and connects a client to server `a` and to the room `'room'`. */
const start = async (options: SiteOptions = {}) => {
  site = new Site({ recovery: {}, ...options })
  const [a, b, c] = await site.startThree()
  return { a, b, c, client: await site.connect(a, ['room']) }
}

describe.each([
  ['without routeByRoom', false],
  ['with routeByRoom', true],
])('Socket.IO recovery %s:', (_, routeByRoom) => {
  test.each(['a', 'b'] as const)(
    'when a client of server a reconnects to server %s, it keeps its ID, rooms and data and gets missed events',
    async (name) => {
      const { client, ...servers } = await start({ routeByRoom })
      const { id } = client.socket
      const socket = client.onServer()
      socket.data = { user: 'ada' }
      servers.c.to('room').emit('x', 'before')
      await site.advance(20)
      client.drop()
      socket.emit('x', 'to the socket')
      servers.c.to('room').emit('x', Buffer.from([1]))
      servers.c.emit('x', 'to all')
      servers.c.except('room').emit('x', 'excepted')
      servers.c.to('other').emit('x', 'other room')
      servers.c.of('/other').emit('x', 'other namespace')
      servers.c.volatile.emit('x', 'volatile')
      expect(await site.reconnect(client, servers[name])).toBe(true)
      servers.c.to('room').emit('x', 'after')
      await site.advance(20)
      expect(client.heard).toEqual(['before', 'to the socket', Buffer.from([1]), 'to all', 'after'])
      expect([client.socket.id, client.onServer().rooms, client.onServer().data]).toEqual([
        id,
        new Set([id, 'room']),
        { user: 'ada' },
      ])
    },
  )

  test.each(['a', 'b'] as const)(
    'if a client reconnects to server %s before its old server (a) notices the drop, only one socket remains',
    async (name) => {
      const { client, ...servers } = await start({ routeByRoom })
      client.cut()
      servers.c.to('room').emit('x', 1)
      await site.advance(20)
      expect(await site.reconnect(client, servers[name])).toBe(true)
      expect([client.heard, (await site.settle(servers.c.fetchSockets())).length]).toEqual([[1], 1])
    },
  )

  test.each([100, 240, 250, 260, 350, 400])(
    'a client stays connected to server a if it returns there because server b closed %i ms into its recovery',
    async (closesMs) => {
      const { client, a, b, c } = await start({ routeByRoom })
      c.to('room').emit('x', 1)
      await site.advance(20)
      site.cluster.network.setLinks({ latencyMs: 50, jitterMs: 0 })
      client.drop()
      client.reconnect(b)
      await site.advance(closesMs)
      void b.close()
      client.drop()
      client.reconnect(a)
      c.to('room').emit('x', 2)
      await site.advance(3000)
      expect([client.socket.connected, client.socket.recovered, client.heard]).toEqual([true, true, [1, 2]])
    },
  )

  test('a client recovers on a new server after all the original servers have left', async () => {
    const { client, a, b, c } = await start({ routeByRoom })
    client.drop()
    let last = a
    for (const [i, old] of [a, b, c].entries()) {
      old.to('room').emit('x', i)
      last = site.start(`new-${i}`)
      await site.settle(last.gossip.joined())
      await site.settle(site.shutDown(old))
    }
    expect([await site.reconnect(client, last), client.heard, site.diagnostics]).toEqual([true, [0, 1, 2], []])
  })

  test.each([
    ['old', 'a'],
    ['new', 'b'],
  ])(
    "events that are delayed on their way to the client's %s server are delivered once and in order",
    async (_, slow) => {
      const { client, b, c } = await start({ routeByRoom })
      site.cluster.network.cut('c', slow)
      c.to('room').emit('x', 1)
      await site.advance(20)
      client.drop()
      client.reconnect(b)
      for (const value of [2, 3, 4]) {
        c.to('room').emit('x', value)
        await site.advance(50)
      }
      site.cluster.network.heal()
      await site.advance(500)
      expect([client.socket.recovered, client.heard]).toEqual([true, [1, 2, 3, 4]])
    },
  )

  test.each([
    ['c', 'new'],
    ['c', 'old'],
    ['new', 'c'],
  ])(
    'no event is lost or repeated if the link from server "%s" to server "%s" stalls while a client moves',
    async (...link) => {
      const { client, a, b, c } = await start({ routeByRoom })
      const sent: number[] = []
      for (let stallMs = 0; stallMs < 30; stallMs++) {
        const [old, fresh] = stallMs % 2 === 0 ? [a, b] : [b, a]
        const [from, to] = link.map((role) => ({ old, new: fresh })[role]?.name ?? role)
        client.drop()
        client.reconnect(fresh)
        for (let ms = 0; ms < 40; ms++) {
          if (ms === stallMs) site.cluster.network.cut(from!, to!)
          c.to('room').emit('x', sent.push(sent.length) - 1)
          await site.advance(1)
        }
        site.cluster.network.heal()
        await site.advance(200)
      }
      expect(client.heard).toEqual(sent)
    },
  )

  test("a client doesn't recover if an unreachable server still has an event for it", async () => {
    const { client, b, c } = await start({ routeByRoom })
    site.cluster.network.partition(['c'])
    c.to('room').emit('x', 1)
    await site.advance(20)
    client.drop()
    expect(await site.reconnect(client, b)).toBe(false)
  })

  test("a client doesn't recover during a partition, even on a new server that never met the unreachable one", async () => {
    const { client, a, b, c } = await start({ routeByRoom })
    site.cluster.network.partition(['c'])
    await site.advance(12_000)
    const fresh = [site.start('d'), site.start('e')] as const
    await site.settle(Promise.all(fresh.map(({ gossipAdapter }) => gossipAdapter.ready())))
    await site.settle(Promise.all([site.shutDown(a), site.shutDown(b)]))
    c.to('room').emit('x', 1)
    expect(await site.reconnect(client, fresh[0])).toBe(false)
    client.drop()
    expect(await site.reconnect(client, fresh[0])).toBe(false)
  })

  test.each([12_000, 60_000])(
    'if a server starts %i ms into a partition, it disconnects its client once it learns that events were lost',
    async (ms) => {
      const { c } = await start({ routeByRoom })
      site.cluster.network.partition(['c'])
      await site.advance(ms)
      const client = await site.connect(site.start('d'), ['room'])
      c.to('room').emit('x', 1)
      site.cluster.network.heal()
      await site.until(() => !client.socket.connected)
      expect(client.heard).toEqual([])
    },
  )

  test("a crash doesn't disconnect other servers' clients, and recovery works again after 45 s", async () => {
    const { client, a, b, c } = await start({ routeByRoom })
    const early = await site.connect(a)
    const away = await site.connect(a)
    c.to('room').emit('x', 1)
    await site.advance(20)
    site.cluster.crash('c')
    for (const other of [early, away]) other.drop()
    expect(await site.reconnect(early, a)).toBe(false)
    await site.advance(50_000)
    expect([client.socket.connected, await site.reconnect(away, a)]).toEqual([true, false])
    client.drop()
    b.to('room').emit('x', 2)
    expect([await site.reconnect(client, b), client.heard]).toEqual([true, [1, 2]])
  })

  test("if a paused server misses a peer's leave, clients of the other servers can still recover", async () => {
    const { client, a, b } = await start({ routeByRoom })
    site.cluster.pause('c')
    await site.advance(8000)
    void b.gossip.leave({ timeoutMs: 1000 })
    await site.advance(2000)
    site.cluster.resume('c')
    await site.advance(5000)
    client.drop()
    a.to('room').emit('x', 1)
    expect([await site.reconnect(client, a), client.heard]).toEqual([true, [1]])
  })

  test.each(['a', 'c'])(
    'if server %s pauses for 15 s while a client moves from a to b, the client waits and then recovers',
    async (paused) => {
      const { client, b } = await start({ routeByRoom })
      client.drop()
      site.cluster.pause(paused)
      site.cluster.scheduler.schedule(() => site.cluster.resume(paused), 15_000)
      await site.advance(8000)
      b.to('room').emit('x', 1)
      expect([await site.reconnect(client, b), client.heard]).toEqual([true, [1]])
    },
  )

  test.each([10_000, 20_000])('a reconnecting client waits out a %i ms partition, then recovers', async (ms) => {
    const { client, b, c } = await start({ routeByRoom })
    site.cluster.network.partition(['c'])
    site.cluster.scheduler.schedule(() => site.cluster.network.heal(), ms)
    client.drop()
    c.to('room').emit('x', 1)
    expect([await site.reconnect(client, b), client.heard]).toEqual([true, [1]])
  })

  test.each([
    ['recovers as long as the sender waits out the pause', 25_000, [true, [1]]],
    ["doesn't recover once the sender has left during the pause", 1000, [false, []]],
  ])(
    "if a short-lived server emits while a client's server is paused, the client %s",
    async (_, timeoutMs, expected) => {
      const { client, b } = await start({ routeByRoom })
      client.drop()
      site.cluster.pause('a')
      const shortLived = site.start('d')
      await site.advance(8000)
      shortLived.to('room').emit('x', 1)
      void shortLived.gossip.leave({ timeoutMs })
      await site.advance(4000)
      site.cluster.resume('a')
      expect([await site.reconnect(client, b), client.heard]).toEqual(expected)
    },
  )

  test.each([
    ['left', 0],
    ['left', 1000],
    ['crashed', 0],
  ])(
    "a client doesn't recover if a new server emitted and %s while all the others were paused (%i ms later)",
    async (end, delayMs) => {
      const { client, a } = await start({ routeByRoom })
      site.cluster.start('seed', { seeds: ['a'] })
      await site.advance(2000)
      client.drop()
      for (const name of 'abc') site.cluster.pause(name)
      await site.advance(7000)
      site.cluster.start('d', { seeds: ['seed'] })
      const shortLived = site.start('d')
      await site.settle(shortLived.gossipAdapter.ready())
      shortLived.to('room').emit('x', 1)
      await site.advance(1000)
      if (end === 'left') void shortLived.gossip.leave({ timeoutMs: 1000 })
      else site.cluster.crash('d')
      await site.advance(4000)
      for (const name of 'abc') site.cluster.resume(name)
      await site.advance(delayMs)
      expect([await site.reconnect(client, a), client.heard]).toEqual([false, []])
    },
  )

  test('a client recovers if only a node without Socket.IO joined and left while all servers were paused', async () => {
    const { client, a } = await start({ routeByRoom })
    site.cluster.start('seed', { seeds: ['a'] })
    await site.advance(2000)
    client.drop()
    for (const name of 'abc') site.cluster.pause(name)
    await site.advance(7000)
    site.cluster.start('d', { seeds: ['seed'] })
    await site.advance(2000)
    await site.settle(site.cluster.gossip('d').leave())
    for (const name of 'abc') site.cluster.resume(name)
    expect(await site.reconnect(client, a)).toBe(true)
  })

  test('a reconnecting client stops waiting for a paused server once that server is killed', async () => {
    const { client, b } = await start({ routeByRoom })
    site.cluster.pause('c')
    site.cluster.scheduler.schedule(() => site.cluster.crash('c'), 8000)
    client.drop()
    const startMs = site.cluster.scheduler.now()
    expect(await site.reconnect(client, b)).toBe(false)
    expect(site.cluster.scheduler.now() - startMs).toBeLessThan(13_000)
  })

  test("a reconnecting client doesn't wait for a crashed server", async () => {
    const { client, b } = await start({ routeByRoom })
    site.cluster.crash('a')
    client.drop()
    const startMs = site.cluster.scheduler.now()
    expect(await site.reconnect(client, b)).toBe(false)
    expect(site.cluster.scheduler.now() - startMs).toBeLessThan(3000)
  })

  test('a client is disconnected if an event was lost a minute into a partition', async () => {
    const { client, c } = await start({ routeByRoom })
    site.cluster.network.partition(['a'])
    await site.advance(60_000)
    c.to('room').emit('x', 1)
    await site.advance(50_000)
    site.cluster.network.heal()
    await site.until(() => !client.socket.connected)
    expect(client.heard).toEqual([])
  })

  test('a client is disconnected if it missed an event during a partition so long that the servers forgot each other', async () => {
    const { client, c } = await start({ routeByRoom, failedGraceMs: 60_000 })
    site.cluster.network.partition(['a'])
    await site.advance(80_000)
    expect(site.cluster.gossip('c').peers.has('a:7000')).toBe(false)
    c.to('room').emit('x', 1)
    await site.advance(1000)
    expect(client.socket.connected).toBe(true)
    site.cluster.network.heal()
    await site.until(() => !client.socket.connected)
    expect(client.heard).toEqual([])
  })

  test('a client still recovers if a crashed server is forgotten while the client is disconnected', async () => {
    const { client, b } = await start({ routeByRoom, failedGraceMs: 70_000 })
    b.to('room').emit('x', 1)
    await site.advance(100)
    site.cluster.crash('c')
    await site.advance(65_000)
    client.drop()
    b.to('room').emit('x', 2)
    await site.advance(15_000)
    expect([site.cluster.gossip('a').peers.size, await site.reconnect(client, b)]).toEqual([1, true])
    expect(client.heard).toEqual([1, 2])
  })

  test('a connected client misses no events when its server and a sender each pause for 8 s', async () => {
    const { client, b, c } = await start({ routeByRoom })
    site.cluster.pause('a')
    for (let i = 0; i < 8; i++) {
      b.to('room').emit('x', i)
      await site.advance(1000)
    }
    site.cluster.resume('a')
    await site.advance(3000)
    site.cluster.pause('c')
    await site.advance(8000)
    site.cluster.resume('c')
    c.to('room').emit('x', 8)
    await site.advance(3000)
    expect([client.socket.connected, client.heard]).toEqual([true, [0, 1, 2, 3, 4, 5, 6, 7, 8]])
  })

  test.each(['pause', 'partition'])(
    'a connected client misses no events during a 20 s %s of its server',
    async (fault) => {
      const { client, b } = await start({ routeByRoom })
      if (fault === 'pause') site.cluster.pause('a')
      else site.cluster.network.partition(['a'])
      for (let i = 0; i < 4; i++) {
        b.to('room').emit('x', i)
        await site.advance(5000)
      }
      site.cluster.resume('a')
      site.cluster.network.heal()
      await site.advance(10_000)
      expect([client.socket.connected, client.heard]).toEqual([true, [0, 1, 2, 3]])
    },
  )

  test.each([1, 2, 3])(
    'clients receive each event exactly once despite random deploys, drops and link cuts (seed %i)',
    async (seed) => {
      site = new Site({ recovery: {}, routeByRoom, seed })
      const random = seededRandom(seed)
      const pick = <T>(all: readonly T[]): T => all[Math.floor(random() * all.length)]!
      const servers: Node[] = [...(await site.startThree())]
      const clients: Client[] = []
      for (let i = 0; i < 8; i++) clients.push(await site.connect(pick(servers), [`room-${i % 2}`]))
      const ids = clients.map(({ socket }) => socket.id)
      const sent: { room: number; from: string; number: number }[] = []
      const deploy = async (i: number): Promise<void> => {
        const fresh = site.start(`new-${i}`)
        await fresh.gossip.joined()
        const old = servers.shift()!
        servers.push(fresh)
        await site.shutDown(old)
      }
      const reconnectAll = (chance: number): void => {
        for (const client of clients)
          if (client.socket.io.engine.readyState === 'closed' && random() < chance) client.reconnect(pick(servers))
      }
      const deploys: Promise<void>[] = []
      for (let number = 0; number < 600; number++) {
        const from = pick(servers)
        sent.push({ room: number % 2, from: from.name, number })
        from.to(`room-${number % 2}`).emit('x', sent.at(-1))
        if (number % 100 === 20) deploys.push(deploy(number))
        if (random() < 0.03) site.cluster.network.cut(pick(servers).name, pick(servers).name)
        if (random() < 0.1) site.cluster.network.heal()
        const victim = pick(clients)
        if (random() < 0.15 && victim.socket.io.engine.readyState === 'open') {
          if (random() < 0.3)
            victim.cut() // the server doesn't notice the disconnect
          else victim.drop()
          victim.socket.io.engine.close()
        }
        reconnectAll(0.2)
        await site.advance(Math.floor(random() * 12))
      }
      site.cluster.network.heal()
      await site.settle(Promise.all(deploys))
      await site.until(() => {
        reconnectAll(1)
        return clients.every(({ socket }) => socket.connected)
      })
      await site.advance(1000)

      const bySender = (events: typeof sent) => events.toSorted((x, y) => x.from.localeCompare(y.from))
      expect(clients.map(({ socket }) => socket.id)).toEqual(ids)
      clients.forEach(({ heard }, i) =>
        expect(bySender(heard as typeof sent)).toEqual(bySender(sent.filter(({ room }) => room === i % 2))),
      )
      expect(site.diagnostics).toEqual([])
    },
  )
})

test.each([
  [999, false],
  [1000, true],
])(
  'clients are disconnected when a long-failed server returns, unless it was evicted (%i later failures, connected: %s)',
  async (count, stays) => {
    site = new Site({ recovery: {}, routeByRoom: true })
    const a = site.start('a')
    const b = site.start('b')
    await site.advance(1000)
    const client = await site.connect(a, ['room'])
    const set = jest.spyOn(BoundedMap.prototype, 'set')
    const { generation } = a.gossip.peers.get(b.gossip.name)!
    site.cluster.network.partition(['a'])
    await site.advance(60_000)
    // Running a thousand servers would take minutes, so we add their failures directly to the adapter's internal map.
    const index = set.mock.calls.findIndex(([name, value]) => name === b.gossip.name && value === generation)
    const longFailed = set.mock.contexts[index] as Map<string, number>
    set.mockRestore()
    for (let i = 0; i < count; i++) longFailed.set(`crashed-${i}`, 1)
    site.cluster.network.heal()
    await site.until(() => a.gossip.peers.get(b.gossip.name)?.status === 'alive')
    await site.advance(5000)
    expect(client.socket.connected).toBe(stays)
  },
)

describe('a Socket.IO client recovers its session', () => {
  test.each([1, 2, 3])('if its server starts leaving during a partition (seed %i)', async (seed) => {
    const { client, a, b } = await start({ seed })
    site.cluster.network.partition(['a'])
    await site.advance(12_000)
    site.cluster.scheduler.schedule(() => site.cluster.network.heal(), 3000)
    await site.settle(a.gossip.leave())
    expect(await site.reconnect(client, b)).toBe(true)
  })

  test("if its old server pauses after the new server's sync but before its search for the session", async () => {
    const { client, b } = await start()
    site.cluster.network.setLink('a', 'b', { latencyMs: 100 })
    client.drop()
    site.cluster.scheduler.schedule(() => site.cluster.pause('a'), 50)
    site.cluster.scheduler.schedule(() => site.cluster.resume('a'), 12_000)
    expect(await site.reconnect(client, b)).toBe(true)
  })

  test('after its server has closed the adapter', async () => {
    const { client, a, b } = await start()
    await site.settle(a.gossipAdapter.close())
    b.to('room').emit('x', 1)
    await site.advance(5000)
    expect([await site.reconnect(client, b), client.heard]).toEqual([true, [1]])
  })

  test('if its last event was volatile and had a string as its last argument', async () => {
    const { client, b } = await start()
    b.volatile.emit('x', 'typing')
    await site.advance(20)
    client.drop()
    expect([await site.reconnect(client, b), client.heard]).toEqual([true, ['typing']])
  })

  test('even if 600 other clients reconnect at the same time after their server leaves', async () => {
    const { a, b, c } = await start()
    const clients = Array.from({ length: 601 }, () => site.client(a))
    await site.advance(20)
    await site.settle(site.shutDown(a))
    c.emit('x', 1)
    clients.forEach((client, i) => client.reconnect(i % 2 === 0 ? b : c))
    await site.advance(100)
    expect(clients.filter(({ socket, heard }) => socket.recovered && heard.join() === '1')).toHaveLength(601)
  })

  test('if its last event is older than maxDisconnectionDuration', async () => {
    const { client, b } = await start({ recovery: { maxDisconnectionDuration: 1000 } })
    await site.advance(7000)
    client.drop()
    expect(await site.reconnect(client, b)).toBe(true)
  })

  test('and receives only the events that were sent to a room while the client was in it', async () => {
    const { client, a, b } = await start()
    client.cut()
    a.to('later').emit('x', 'too early')
    a.to('room').emit('x', 'in time')
    a.socketsJoin('later')
    a.socketsLeave('room')
    expect([await site.reconnect(client, b), client.heard]).toEqual([true, ['in time']])
  })

  test('on another server, if its old one left the cluster without closing Socket.IO and rejects the reconnect', async () => {
    const { client, a, b } = await start()
    await site.settle(a.gossip.leave())
    b.to('room').emit('x', 1)
    client.reconnect(a)
    await site.advance(100)
    expect(client.socket.connected).toBe(false)
    expect([await site.reconnect(client, b), client.heard]).toEqual([true, [1]])
  })

  test('if its server and the preferred handover target leave at the same time', async () => {
    const { client, a, b, c } = await start()
    await site.settle(Promise.all([a.gossip.leave(), b.gossip.leave()]))
    expect(await site.reconnect(client, c)).toBe(true)
  })

  test("if its server leaves while another client is switching servers, and the handover isn't delayed", async () => {
    const { client: moving, a, b, c } = await start()
    await site.settle(site.shutDown(c))
    const client = await site.connect(a)
    for (const [from, to] of ['ab', 'ba']) site.cluster.network.setLink(from!, to!, { latencyMs: 100 })
    moving.drop()
    moving.reconnect(b)
    await site.advance(450) // wait until the sync and the search for the session are done
    const startMs = site.cluster.scheduler.now()
    await site.settle(a.gossipAdapter.close())
    const roundTrips = (site.cluster.scheduler.now() - startMs) / 200
    expect([await site.reconnect(client, b), moving.socket.recovered]).toEqual([true, true])
    expect(roundTrips).toBeLessThan(4)
  })

  test('if the session is handed over while the new server is looking for it', async () => {
    const { client, a, c } = await start()
    site.cluster.network.cut('c', 'a')
    client.drop()
    client.reconnect(c)
    await site.advance(20)
    void a.gossip.leave()
    await site.advance(200)
    site.cluster.network.heal()
    await site.until(() => client.socket.connected)
    expect(client.socket.recovered).toBe(true)
  })

  test.each<[string, (server: Node) => unknown]>([
    ['leaves', (server) => server.gossip.leave()],
    ['closes Socket.IO', (server) => server.close()],
  ])('and stays connected if the server it tried first %s at any point', async (_, end) => {
    for (let endMs = 50; endMs < 1100; endMs += 200) {
      const { client, a, b } = await start()
      site.cluster.network.setLink('b', 'a', { latencyMs: 200 })
      client.drop()
      client.reconnect(b)
      await site.advance(endMs)
      end(b)
      client.drop()
      await site.reconnect(client, a)
      await site.advance(1000)
      expect([endMs, client.socket.connected]).toEqual([endMs, true])
      await site.close()
    }
  })

  test('and stays in a room that its old socket joined during the server switch, whatever the timing', async () => {
    const { client, a, b, c } = await start()
    for (let joinMs = 0; joinMs < 20; joinMs++) {
      const old = client.onServer()
      client.cut()
      client.reconnect(joinMs % 2 === 0 ? b : a)
      await site.advance(joinMs)
      const expected = old.connected ? [joinMs] : []
      void old.join(`room-${joinMs}`)
      await site.advance(100)
      c.to(`room-${joinMs}`).emit('x', joinMs)
      await site.advance(20)
      expect([client.socket.recovered, client.heard.splice(0)]).toEqual([true, expected])
    }
  })

  test('in a dynamic namespace that was cleaned up when the client disconnected', async () => {
    const { a, b } = await start()
    for (const io of [a, b]) {
      Object.assign(io._opts, { cleanupEmptyChildNamespaces: true })
      io.of(/^\/document/).on('connection', (socket) => socket.recovered || socket.emit('welcome'))
    }
    const client = await site.connect(a, [], '/document')
    client.cut()
    b.of('/document').emit('x', 1)
    expect(await site.reconnect(client, a)).toBe(true)
    a.of('/document').emit('x', 2)
    b.of('/document').emit('x', 3)
    await site.advance(20)
    const answers = b.of('/document').timeout(neverMs).emitWithAck('ask')
    client.socket.on('ask', (answer: (value: number) => void) => answer(4))
    expect([client.heard, await site.settle(answers)]).toEqual([[1, 2, 3], [4]])
  })

  test('and receives the events that were emitted while middleware was running', async () => {
    const { client, b } = await start({ recovery: { skipMiddlewares: false } })
    b.use((_, next) => {
      b.to('room').emit('x', 1)
      site.cluster.scheduler.schedule(() => next(), 100)
    })
    client.drop()
    expect([await site.reconnect(client, b), client.heard]).toEqual([true, [1]])
  })

  test("even if the missed events don't fit in one message", async () => {
    const { client, a, b } = await start({ maxPayloadBytes: 8192, maxUnackedBytes: 65_536 })
    client.drop()
    for (let i = 0; i < 100; i++) a.local.emit('x', 'x'.repeat(1000))
    expect([await site.reconnect(client, b), client.heard.length]).toEqual([true, 100])
  })

  test("even if another session's data can't be encoded", async () => {
    const { client: broken, a, b } = await start()
    const client = await site.connect(a)
    broken.onServer().data = { id: 1n }
    await site.settle(site.shutDown(a))
    expect([await site.reconnect(broken, b), await site.reconnect(client, b)]).toEqual([false, true])
    expect(site.diagnostics.map(({ message }) => message)).toEqual([expect.stringContaining('bigint')])
  })
})

describe("a Socket.IO client doesn't recover its session", () => {
  test.each<[string, (servers: Awaited<ReturnType<typeof start>>) => unknown]>([
    ['after maxDisconnectionDuration', () => site.advance(3100)],
    [
      'after maxDisconnectionDuration, even if the session was handed over',
      ({ a }) => {
        void site.shutDown(a)
        return site.advance(3100)
      },
    ],
    ['if its server has crashed', () => site.cluster.crash('a')],
    ['if it was removed from a room while offline', ({ c }) => c.socketsLeave('room')],
    ['if it was added to a room while offline', ({ c }) => c.in('room').socketsJoin('other')],
    ['if disconnectSockets targeted it while it was offline', ({ c }) => c.in('room').disconnectSockets()],
    ['with an unknown offset', ({ client }) => Object.assign(client.socket, { _lastOffset: 'other' })],
  ])('%s', async (_, happen) => {
    const servers = await start({ recovery: { maxDisconnectionDuration: 3000 } })
    servers.client.drop()
    await happen(servers)
    await site.advance(20)
    expect(await site.reconnect(servers.client, servers.b)).toBe(false)
  })

  test('after the server deliberately disconnects it', async () => {
    const { client, b } = await start()
    client.onServer().disconnect()
    await site.advance(20)
    expect(await site.reconnect(client, b)).toBe(false)
  })

  test('if the session belongs to another namespace', async () => {
    const { client, b } = await start()
    const { _pid: pid, _lastOffset: offset } = client.socket as unknown as { _pid: string; _lastOffset: string }
    expect(await site.settle(b.of('/admin').adapter.restoreSession(pid, offset))).toBeNull()
    expect(client.socket.connected).toBe(true)
  })

  test('or receive any missed events if middleware rejects it', async () => {
    const { client, b } = await start({ recovery: { skipMiddlewares: false } })
    b.use((_, next) => next(new Error('log in first')))
    client.drop()
    b.emit('x', 'secret')
    client.reconnect(b)
    await site.settle(new Promise((resolve) => client.socket.once('connect_error', resolve)))
    expect([client.heard, client.socket.receiveBuffer]).toEqual([[], []])
  })

  test('while an earlier attempt is still in middleware, but gets a working new socket', async () => {
    const { client, b } = await start({ recovery: { skipMiddlewares: false } })
    const delaysMs = [200, 0]
    b.use((_, next) => site.cluster.scheduler.schedule(() => next(), delaysMs.shift()))
    client.drop()
    client.reconnect(b)
    await site.advance(50)
    client.drop()
    expect(await site.reconnect(client, b)).toBe(false)
    await site.advance(200)
    b.emit('x', 1)
    await site.advance(20)
    expect(client.heard).toEqual([1])
  })

  test('if the session is invalidated while middleware is running', async () => {
    const { client, b, c } = await start({ recovery: { skipMiddlewares: false } })
    const disconnected = jest.fn()
    b.use((_, next) => {
      b.socketsLeave('room')
      next()
    })
    b.on('connection', (socket) => socket.on('disconnect', disconnected).emit('x', 'too late'))
    client.drop()
    client.reconnect(b)
    await site.advance(100)
    expect([client.socket.connected, client.heard, disconnected.mock.calls.length]).toEqual([false, [], 1])
    expect(await site.reconnect(client, c)).toBe(false)
  })

  test('and is disconnected if its server misses events while the client is connected', async () => {
    const { client, a, c } = await start({ maxUnackedBytes: 4096 })
    for (let i = 0; i < 20; i++) c.to('room').emit('x', 'x'.repeat(1000))
    await site.until(() => !client.socket.connected)
    expect(await site.reconnect(client, a)).toBe(false)
  })

  test('after a partition long enough for a server to discard events meant for it', async () => {
    const { client, a, c } = await start()
    site.cluster.network.partition(['c'], ['a', 'b'])
    c.to('room').emit('x', 1)
    await site.advance(50_000)
    site.cluster.network.heal()
    await site.until(() => !client.socket.connected)
    expect([await site.reconnect(client, a), client.heard]).toEqual([false, []])
  })
})
