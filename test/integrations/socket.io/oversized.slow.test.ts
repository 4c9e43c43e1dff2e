import { ValueError } from 'grapevine-rx'
import { type Node, Site, type SiteOptions } from './simulated.js'

let site: Site
afterEach(() => site.close())

const maxPayloadBytes = 8 * 1024 * 1024
const start = (options: SiteOptions = {}) => {
  site = new Site({ maxPayloadBytes, ...options })
  return site.startThree()
}
const reported = (): string[] => site.diagnostics.map(({ kind }) => kind)

const text = 'x'.repeat(9_000_000)

test('the default limit fits the largest event that a client can send', async () => {
  const [a, b] = await start({ maxPayloadBytes: undefined })
  const clients = [await site.connect(a), await site.connect(b)]
  const files = Array.from({ length: 10 }, () => Buffer.alloc(1_000_000))
  a.emit('x', [text.slice(0, 1_000_000), ...files])
  await site.until(() => clients.every(({ heard }) => heard.length > 0))
  expect(clients.map(({ heard }) => (heard[0] as Buffer[]).map(({ length }) => length))).toEqual(
    Array(2).fill(Array(11).fill(1_000_000)),
  )
  expect(reported()).toEqual([])
})

describe('for an event over maxPayloadBytes,', () => {
  test.each([
    ['a string', () => text],
    ['a buffer', () => Buffer.from(text)],
    ['a long list', () => Array.from({ length: 90_000 }, (_, id) => ({ id, name: text.slice(0, 100) }))],
  ])('emit throws if it holds %s, and later events and recovery still work', async (_, create) => {
    const [a, b, c] = await start({ recovery: {} })
    const away = await site.connect(b)
    const local = await site.connect(a)
    away.drop()
    expect(() => a.emit('x', create())).toThrow(ValueError)
    a.emit('x', 'next')
    expect(await site.reconnect(away, c)).toBe(true)
    expect([away.heard, local.heard, reported()]).toEqual([['next'], ['next'], []])
  })

  test.each<[string, (server: Node) => unknown]>([
    ['socket.emit', (server) => [...server.sockets.sockets.values()][0]!.emit('x', text)],
    ['local.emit', (server) => server.local.emit('x', text)],
    ['serverSideEmit', (server) => server.serverSideEmit('x', text)],
  ])('%s throws when recovery is enabled', async (_, emit) => {
    const [a] = await start({ recovery: {} })
    await site.connect(a)
    expect(() => emit(a)).toThrow(/raise "maxPayloadBytes"/)
  })

  test('emit throws before the servers have found each other', async () => {
    site = new Site({ maxPayloadBytes })
    const a = site.start('a')
    expect(() => a.emit('x', text)).toThrow(ValueError)
    await site.advance(6000)
    expect(reported()).toEqual([])
  })

  test("a queued event that grows after emit has returned is reported, because there's no caller to throw to", async () => {
    site = new Site({ maxPayloadBytes })
    const value = { text: '' }
    site.start('a').emit('x', value)
    value.text = text
    await site.advance(6000)
    expect(reported()).toEqual(['messages-lost'])
  })

  test("emit doesn't throw if it relays a client's attachments", async () => {
    const [a] = await start()
    const client = await site.connect(a)
    const received: unknown[] = []
    client.onServer().on('files', (files: unknown) => received.push(files))
    client.socket.emit(
      'files',
      Array.from({ length: 9 }, () => Buffer.alloc(999_000)),
    )
    await site.until(() => received.length > 0)
    a.emit('x', received[0])
    await site.advance(20)
    expect([client.heard, reported()]).toEqual([[], ['messages-lost']])
  })

  test("emit doesn't throw if a client's event refers to one attachment many times", async () => {
    const [a] = await start()
    const client = await site.connect(a)
    const received: unknown[] = []
    client.onServer().on('file', (file: unknown) => received.push(file))
    client.socket.emit('file', Buffer.alloc(10_000))
    await site.until(() => received.length > 0)
    a.emit('x', Array(1100).fill(received[0]))
    expect(reported()).toEqual(['messages-lost'])
  })

  test.each([
    [500, 20_000],
    [2200, 4000],
  ])("emit doesn't throw if it lists %i messages of %i bytes from clients", async (count, bytes) => {
    const [a] = await start()
    const client = await site.connect(a)
    const history: unknown[] = []
    client.onServer().on('post', (post: unknown) => history.push(post))
    for (let i = 0; i < count; i++) client.socket.emit('post', text.slice(0, bytes))
    await site.until(() => history.length === count)
    a.emit('x', JSON.stringify(history))
    expect(reported()).toEqual(['messages-lost'])
  })

  test("emit doesn't throw if it lists clients' handshakes", async () => {
    const [a] = await start()
    for (let i = 0; i < 9; i++) {
      const client = await site.connect(a)
      client.socket.auth = { name: text.slice(0, 999_000) }
      await site.reconnect(client, a)
    }
    a.emit(
      'x',
      [...a.sockets.sockets.values()].map(({ handshake }) => handshake.auth),
    )
    expect(reported()).toEqual(['messages-lost'])
  })
})

describe('fetchSockets', () => {
  const rooms = Array.from({ length: 1000 }, (_, i) => `room-${i}`.padEnd(40, '.'))

  test("lists all 1,001 rooms of another server's socket", async () => {
    const [a, b] = await start()
    const { socket } = await site.connect(b, rooms)
    const [remote] = await site.settle(a.fetchSockets())
    expect(remote!.rooms).toEqual(new Set([socket.id, ...rooms]))
  })

  test("rejects if a socket's rooms don't fit in a response", async () => {
    const [a, b] = await start({ maxPayloadBytes: 8192 })
    await site.connect(b, rooms)
    await expect(site.settle(a.fetchSockets())).rejects.toThrow(/maxPayloadBytes/)
  })
})

test("allSockets lists every server's sockets", async () => {
  const [a, b] = await start()
  const clients = [await site.connect(a), await site.connect(b, ['room'])]
  const ids = clients.map(({ socket }) => socket.id)
  /* eslint-disable @typescript-eslint/no-deprecated -- Socket.IO 4 still offers it */
  expect(await site.settle(a.allSockets())).toEqual(new Set(ids))
  expect(await site.settle(a.in('room').allSockets())).toEqual(new Set([ids[1]]))
  /* eslint-enable @typescript-eslint/no-deprecated */
})

test("a value's toJSON is called once, even if its result has one too", async () => {
  const [a, b] = await start()
  const clients = [await site.connect(a), await site.connect(b)]
  const user = {
    name: 'ada',
    password: 'secret',
    toJSON() {
      return { ...this, password: undefined }
    },
  }
  a.emit('x', user)
  await site.advance(50)
  expect(clients.map(({ heard }) => heard)).toEqual([[{ name: 'ada' }], [{ name: 'ada' }]])
})
