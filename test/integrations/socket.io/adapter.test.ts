// These tests use real connections. Most other files in this folder run in virtual time.
import { filter, firstValueFrom } from 'rxjs'
import { io as connect } from 'socket.io-client'
import { until } from '../../support/polling.js'
import { clients, connected, ioOf, nodes, once, sockets, startServers, stopServers } from './servers.js'

beforeEach(startServers)
afterEach(stopServers)

/**
 * Calls `emit` and returns the indexes of the clients that received `event`. A follow-up broadcast tells us when to
 * stop waiting.
 */
const receivers = async (event: string, emit: () => void): Promise<number[]> => {
  const heard: number[] = []
  clients.forEach((client, i) => client.once(event, () => heard.push(i)))
  emit()
  const done = clients.map((client) => once(client, 'done'))
  nodes[0]!.io.emit('done')
  await Promise.all(done)
  return heard.sort()
}

const a = 0
const b = 1
const c = 2

describe('Socket.IO namespaces', () => {
  test("acknowledged calls in a new namespace don't wait for servers that don't have it [slow]", async () => {
    ioOf(b)
      .of('/new')
      .on('ask', (answer: (value: number) => void) => answer(b))
    const namespace = ioOf(a).of('/new')
    expect(await namespace.serverSideEmitWithAck('ask')).toEqual([b])
    expect(await namespace.fetchSockets()).toEqual([])
    expect(await namespace.timeout(5000).emitWithAck('ask')).toEqual([])
    expect(await namespace.adapter.serverCount()).toBe(3)
  })
})

describe('Socket.IO broadcasts', () => {
  test('emit reaches the clients of all servers', async () => {
    expect(await receivers('x', () => ioOf(a).emit('x', 1))).toEqual([a, b, c])
  })

  test('plain and binary arguments arrive unchanged', async () => {
    const heard = Promise.all(
      clients.map((client) => new Promise((resolve) => client.once('x', (...all) => resolve(all)))),
    )
    ioOf(a).emit('x', 1, '2', Buffer.from([3, 4]), { deep: [new Uint8Array([5])] })
    for (const [one, two, bytes, object] of (await heard) as [number, string, Buffer, { deep: [Buffer] }][]) {
      expect([one, two, [...bytes], [...object.deep[0]]]).toEqual([1, '2', [3, 4], [5]])
    }
  })

  test("emit in a namespace reaches only that namespace's clients", async () => {
    const others = nodes.map(({ io, port }) => {
      io.of('/custom')
      return connect(`http://127.0.0.1:${port}/custom`, { transports: ['websocket'] })
    })
    clients.push(...others)
    await Promise.all(others.map(connected))
    await until(async () => (await ioOf(a).of('/custom').adapter.serverCount()) === 3)
    const heard = others.map((client) => once(client, 'x'))
    clients.slice(0, 3).forEach((client) => client.once('x', () => expect('heard outside of the namespace').toBe('')))
    ioOf(a).of('/custom').emit('x', 'here')
    expect(await Promise.all(heard)).toEqual(['here', 'here', 'here'])
  })

  test('to, except, local and broadcast select clients across servers', async () => {
    await sockets[b]!.join('room')
    expect(await receivers('x', () => ioOf(a).to('room').emit('x'))).toEqual([b])
    expect(await receivers('x', () => ioOf(a).except('room').emit('x'))).toEqual([a, c])
    expect(await receivers('x', () => ioOf(a).local.emit('x'))).toEqual([a])
    expect(await receivers('x', () => sockets[a]!.broadcast.emit('x'))).toEqual([b, c])
  })
})

test('a Socket.IO broadcast is sent to local sockets synchronously', async () => {
  const heard: unknown[] = []
  clients[a]!.on('x', (value) => heard.push(value))
  const batch = [1, 2]
  ioOf(a).to('room').emit('x', 'before the join')
  void sockets[a]!.join('room')
  ioOf(a).to('room').emit('x', batch)
  batch.length = 0
  sockets[a]!.emit('x', 'second')
  ioOf(a).to('room').emit('x', 'goodbye')
  sockets[a]!.disconnect()
  await once(clients[a]!, 'disconnect')
  expect(heard).toEqual([[1, 2], 'second', 'goodbye'])
})

describe('Socket.IO broadcasts with acknowledgements', () => {
  test("emitWithAck with the local flag doesn't wait for other servers [slow]", async () => {
    clients.forEach((client, i) => client.on('ask', (answer: (value: unknown) => void) => answer(i)))
    expect(await ioOf(a).local.timeout(5000).emitWithAck('ask')).toEqual([a])
  })

  test('emitWithAck collects plain and binary responses from all clients', async () => {
    clients.forEach((client, i) => client.on('ask', (answer: (value: unknown) => void) => answer(i)))
    clients.forEach((client, i) => client.on('bytes', (answer: (value: unknown) => void) => answer(Buffer.from([i]))))
    expect(((await ioOf(a).timeout(5000).emitWithAck('ask')) as number[]).sort()).toEqual([0, 1, 2])
    const answers = (await ioOf(a).timeout(5000).emitWithAck('bytes')) as Buffer[]
    expect(answers.map(([byte]) => byte).sort()).toEqual([0, 1, 2])
  })

  test('emitWithAck to an empty room resolves to an empty array', async () => {
    expect(await ioOf(a).to('nowhere').timeout(5000).emitWithAck('ask')).toEqual([])
  })

  test("if one client doesn't respond, emit times out and passes the other responses to its callback [slow]", async () => {
    clients.slice(1).forEach((client, i) => client.on('ask', (answer: (value: unknown) => void) => answer(i)))
    const [error, answers] = await new Promise<[Error | null, number[]]>((resolve) =>
      ioOf(a)
        .timeout(1000)
        .emit('ask', (...all: [Error | null, number[]]) => resolve(all)),
    )
    expect([error instanceof Error, answers.sort()]).toEqual([true, [0, 1]])
  })

  test('emitWithAck reaches a single client on either the local or a remote server [slow]', async () => {
    clients.forEach((client, i) => client.on('ask', (answer: (value: unknown) => void) => answer(i)))
    for (const i of [a, b]) {
      expect(await ioOf(a).to(sockets[i]!.id).timeout(5000).emitWithAck('ask')).toEqual([i])
    }
    expect(await sockets[a]!.emitWithAck('ask')).toBe(a)
    const [remote] = await ioOf(a).in(sockets[c]!.id).fetchSockets()
    expect(await remote!.timeout(5000).emitWithAck('ask')).toBe(c)
  })
})

describe('cluster-wide socket operations', () => {
  /** Returns the indexes of the sockets in the room, once every server has handled server a's earlier operations. */
  const inRoom = async (room: string): Promise<number[]> => {
    await ioOf(a).fetchSockets()
    return [a, b, c].filter((i) => sockets[i]!.rooms.has(room))
  }

  test.each([
    ['all sockets', () => ioOf(a), [a, b, c], []],
    ['the sockets in a room', () => ioOf(a).in('some'), [a, c], [b]],
    ['one socket by ID', () => ioOf(a).in(sockets[b]!.id), [b], [a, c]],
    ['local sockets', () => ioOf(a).local, [a], [b, c]],
  ])('socketsJoin and socketsLeave can target %s [slow]', async (_, select, selected, others) => {
    for (const i of [a, c]) await sockets[i]!.join('some')
    for (const socket of sockets) await socket.join('old')
    select().socketsJoin('new')
    select().socketsLeave('old')
    expect([await inRoom('new'), await inRoom('old')]).toEqual([selected, others])
  })

  test('an emit right after socketsJoin reaches the new room', async () => {
    ioOf(a).socketsJoin('new')
    expect(await receivers('x', () => ioOf(a).to('new').emit('x'))).toEqual([a, b, c])
  })

  test('disconnectSockets delivers a preceding event before disconnecting', async () => {
    const events = clients.map((client) => Promise.all([once(client, 'x'), once(client, 'disconnect')]))
    ioOf(a).emit('x', 'last')
    ioOf(a).disconnectSockets(true)
    expect(await Promise.all(events)).toEqual(Array(3).fill(['last', 'io server disconnect']))
  })

  test('fetchSockets handles a response of several megabytes', async () => {
    sockets[b]!.data = 'x'.repeat(3_000_000)
    expect(await ioOf(a).fetchSockets()).toHaveLength(3)
  })

  test("fetchSockets returns a socket with empty data if its data can't be serialized", async () => {
    sockets[b]!.data = { id: 1n }
    const [found] = await ioOf(a).in(sockets[b]!.id).fetchSockets()
    expect(found!.data).toEqual({})
  })

  test("fetchSockets returns all sockets, a room's sockets or only local sockets", async () => {
    sockets[b]!.data = { user: 'bob' }
    await sockets[b]!.join('room')
    const all = await ioOf(a).fetchSockets()
    expect(all.map(({ id }) => id).sort()).toEqual(sockets.map(({ id }) => id).sort())
    const [found, ...others] = await ioOf(a).in('room').fetchSockets()
    expect([found!.id, found!.data, found!.handshake, others]).toEqual([
      sockets[b]!.id,
      { user: 'bob' },
      sockets[b]!.handshake,
      [],
    ])
    expect((await ioOf(a).local.fetchSockets()).map(({ id }) => id)).toEqual([sockets[a]!.id])
  })
})

describe('calls between Socket.IO servers', () => {
  test('serverSideEmit reaches the other servers but not the sender', async () => {
    ioOf(a).on('x', () => expect('the sender heard itself').toBe(''))
    const heard = [b, c].map((i) => new Promise((resolve) => ioOf(i).on('x', (...all) => resolve(all))))
    ioOf(a).serverSideEmit('x', 1, '2', { three: [Buffer.from([4])] })
    expect(await Promise.all(heard)).toEqual([
      [1, '2', { three: [Buffer.from([4])] }],
      [1, '2', { three: [Buffer.from([4])] }],
    ])
  })

  test("serverSideEmitWithAck collects the other servers' responses", async () => {
    for (const i of [b, c]) ioOf(i).on('ask', (answer: (value: number) => void) => answer(i))
    expect((await ioOf(a).serverSideEmitWithAck('ask')).sort()).toEqual([1, 2])
  })

  test("serverSideEmitWithAck doesn't wait for a server that stops before responding", async () => {
    ioOf(b).on('ask', (answer: (value: number) => void) => answer(b))
    ioOf(c).on('ask', () => void nodes[c]!.gossip.stop())
    expect(await ioOf(a).serverSideEmitWithAck('ask')).toEqual([b])
  })

  test('fetchSockets does not wait for a server that has crashed [slow]', async () => {
    await nodes[c]!.gossip.stop()
    const found = await ioOf(a).timeout(60_000).fetchSockets()
    expect(found.map(({ id }) => id).sort()).toEqual([sockets[a]!.id, sockets[b]!.id].sort())
  })
})

test('a listener that throws on a serverSideEmit event is reported as handler-failed [slow]', async () => {
  ioOf(b).on('x', () => {
    throw new Error('a bug')
  })
  const reported = firstValueFrom(nodes[b]!.gossip.diagnostics$.pipe(filter(({ kind }) => kind === 'handler-failed')))
  ioOf(a).serverSideEmit('x')
  expect((await reported).message).toContain('a bug')
})
