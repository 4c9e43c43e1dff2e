// Checks that one client's data or room names can't disrupt other clients.
import { shorten } from '../../../src/integrations/socket.io/socket-io.js'
import { Site, type SiteOptions } from './simulated.js'

let site: Site
afterEach(() => site.close())

const start = (options: SiteOptions = {}) => {
  site = new Site({ recovery: {}, maxPayloadBytes: 8192, ...options })
  return site.startThree()
}

const tooDeep: unknown = JSON.parse('['.repeat(1001) + ']'.repeat(1001))
const excesses = [
  ['deeply nested', tooDeep],
  ['large', 'x'.repeat(10_000)],
] as const

test.each(excesses)(
  "an event that's too %s is dropped and reported, without breaking any client's session",
  async (_, value) => {
    const [a, b, c] = await start()
    const away = await site.connect(b, ['room'])
    const clients = [away, await site.connect(a, ['room']), await site.connect(b, ['room'])]
    away.drop()
    a.to('room').emit('x', value)
    a.to('room').emit('x', 'next')
    expect(await site.reconnect(away, c)).toBe(true)
    expect(clients.map(({ heard }) => heard)).toEqual([['next'], ['next'], ['next']])
    expect(site.diagnostics.map(({ kind }) => kind)).toEqual(['messages-lost'])
  },
)

test("an event that's nested too deeply doesn't stop a client from recovering on another server", async () => {
  const [a, b] = await start({ routeByRoom: true })
  const client = await site.connect(a, ['room'])
  client.drop()
  a.to('room').emit('x', tooDeep)
  expect([await site.reconnect(client, b), client.heard]).toEqual([true, []])
})

test("a leaving server hands over a session even if several earlier sessions can't be encoded", async () => {
  const [a, b] = await start()
  for (let i = 0; i < 6; i++) (await site.connect(a)).onServer().data = tooDeep
  const client = await site.connect(a)
  await site.settle(site.shutDown(a))
  expect(await site.reconnect(client, b)).toBe(true)
})

test("a leaving server hands over a session even if other sessions' rooms don't fit in one message", async () => {
  const [a, b] = await start()
  for (const length of [3000, 3000, 3000, 10_000]) await site.connect(a, ['r'.repeat(length)])
  const client = await site.connect(a)
  await site.settle(site.shutDown(a))
  expect(await site.reconnect(client, b)).toBe(true)
  expect(site.diagnostics.map(({ kind }) => kind)).toEqual(['messages-lost'])
})

test('fetchSockets omits handshake.auth over the 32,000-byte limit, counting bytes rather than characters', async () => {
  const [a, b] = await start()
  ;(await site.connect(b)).onServer().handshake.auth = { name: '語'.repeat(11_000) }
  expect((await site.settle(a.fetchSockets())).map(({ handshake }) => handshake.auth)).toEqual([{}])
})

test.each(excesses)(
  "a local event that's too %s is reported, and doesn't stop a client from recovering on another server",
  async (_, value) => {
    const [a, b] = await start()
    const client = await site.connect(a)
    a.local.emit('x', value)
    await site.settle(site.shutDown(a))
    expect([await site.reconnect(client, b), client.heard]).toEqual([true, []])
    expect(site.diagnostics.map(({ kind }) => kind)).toEqual(['messages-lost'])
  },
)

test('a local event has no size limit when recovery is disabled', async () => {
  site = new Site({ maxPayloadBytes: 8192 })
  const a = site.start('a')
  const client = await site.connect(a)
  a.local.emit('x', 'x'.repeat(10_000))
  await site.advance(20)
  expect(client.heard).toHaveLength(1)
})

test.each(excesses)("fetchSockets omits and reports socket.data that's too %s", async (_, value) => {
  const [a, b] = await start()
  for (const name of [value, 'bob']) (await site.connect(b)).onServer().data = { name }
  const sockets = await site.settle(a.fetchSockets())
  expect(sockets.map(({ data }): unknown => data)).toEqual([{}, { name: 'bob' }])
  expect(site.diagnostics.map(({ message }) => message)).toEqual([expect.stringContaining('"socket.data"')])
})

test.each(excesses)(
  "an acknowledgement that's too %s is dropped and reported, but the others still arrive",
  async (_, excess) => {
    const [a, b] = await start()
    for (const value of [excess, 'yes']) {
      const { socket } = await site.connect(b)
      socket.on('ask', (answer: (value: unknown) => void) => answer(value))
    }
    const answers: unknown[] = []
    const everybody = { rooms: new Set<string>(), flags: {} }
    a.sockets.adapter.broadcastWithAck({ type: 2, data: ['ask'] }, everybody, jest.fn(), (one) => answers.push(one))
    await site.advance(100)
    expect([answers, site.diagnostics.map(({ kind }) => kind)]).toEqual([['yes'], ['messages-lost']])
  },
)

const long = 'r'.repeat(200)

test.each([
  ['a long name and its hash', long, shorten(long)],
  ['long names with the same UTF-8 encoding', `${long}\ud800`, `${long}\ufffd`],
  ['names with the same JSON encoding', undefined as never, null as never],
])('%s are treated as different rooms', async (_, room, similar) => {
  const [a, b, c] = await start()
  const clients = [await site.connect(c, [room]), await site.connect(a, [similar]), await site.connect(b, [similar])]
  a.to([room]).emit('x', 'room')
  a.to([similar]).emit('x', 'similar')
  a.except([room]).emit('x', 'others')
  await site.advance(20)
  expect(clients.map(({ heard }) => heard.join())).toEqual(['room', 'similar,others', 'similar,others'])
})

test('two identical-looking objects are treated as different rooms, as with the default adapter', async () => {
  const [a] = await start()
  const room = {} as never
  const clients = [await site.connect(a, [room]), await site.connect(a, [{} as never])]
  a.to([room]).emit('x', 'room')
  await site.advance(20)
  expect(clients.map(({ heard }) => heard)).toEqual([['room'], []])
})
