// What one client sends or chooses must not affect the other clients.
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
  ['deep', tooDeep],
  ['large', 'x'.repeat(10_000)],
] as const

test.each(excesses)('an event that is too %s is reported, reaches no client, and ends no session', async (_, value) => {
  const [a, b, c] = await start()
  const away = await site.connect(b, ['room'])
  const clients = [away, await site.connect(a, ['room']), await site.connect(b, ['room'])]
  away.drop()
  a.to('room').emit('x', value)
  a.to('room').emit('x', 'next')
  expect(await site.reconnect(away, c)).toBe(true)
  expect(clients.map(({ heard }) => heard)).toEqual([['next'], ['next'], ['next']])
  expect(site.diagnostics.map(({ kind }) => kind)).toEqual(['messages-lost'])
})

test('an event that is too deep does not keep the sessions of a room on one server from moving', async () => {
  const [a, b] = await start({ routeByRoom: true })
  const client = await site.connect(a, ['room'])
  client.drop()
  a.to('room').emit('x', tooDeep)
  expect([await site.reconnect(client, b), client.heard]).toEqual([true, []])
})

test('a server that leaves hands over a session, however many earlier ones cannot be encoded', async () => {
  const [a, b] = await start()
  for (let i = 0; i < 6; i++) (await site.connect(a)).onServer().data = tooDeep
  const client = await site.connect(a)
  await site.settle(site.shutDown(a))
  expect(await site.reconnect(client, b)).toBe(true)
})

test('a server that leaves hands over a session, although the rooms of the others do not fit into one message', async () => {
  const [a, b] = await start()
  for (const length of [3000, 3000, 3000, 10_000]) await site.connect(a, ['r'.repeat(length)])
  const client = await site.connect(a)
  await site.settle(site.shutDown(a))
  expect(await site.reconnect(client, b)).toBe(true)
  expect(site.diagnostics.map(({ kind }) => kind)).toEqual(['messages-lost'])
})

test('fetchSockets leaves out rooms of more than 32,000 bytes, however few characters they have', async () => {
  const [a, b] = await start()
  const { socket } = await site.connect(b, ['語'.repeat(11_000)])
  expect(await site.settle(a.fetchSockets())).toMatchObject([{ rooms: new Set([socket.id]) }])
})

test.each(excesses)('a local event that is too %s is reported, and its sessions can move', async (_, value) => {
  const [a, b] = await start()
  const client = await site.connect(a)
  a.local.emit('x', value)
  await site.settle(site.shutDown(a))
  expect([await site.reconnect(client, b), client.heard]).toEqual([true, []])
  expect(site.diagnostics.map(({ kind }) => kind)).toEqual(['messages-lost'])
})

test('without recovery, a local event has no limit', async () => {
  site = new Site({ maxPayloadBytes: 8192 })
  const a = site.start('a')
  const client = await site.connect(a)
  a.local.emit('x', 'x'.repeat(10_000))
  await site.advance(20)
  expect(client.heard).toHaveLength(1)
})

test.each(excesses)('fetchSockets leaves out data that is too %s, and reports that', async (_, value) => {
  const [a, b] = await start()
  for (const name of [value, 'bob']) (await site.connect(b)).onServer().data = { name }
  const sockets = await site.settle(a.fetchSockets())
  expect(sockets.map(({ data }): unknown => data)).toEqual([{}, { name: 'bob' }])
  expect(site.diagnostics.map(({ message }) => message)).toEqual([expect.stringContaining('"socket.data"')])
})

test.each(excesses)('an acknowledgement that is too %s is reported, and the others arrive', async (_, excess) => {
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
})

const long = 'r'.repeat(200)

test.each([
  ['a long name and its hash', long, shorten(long)],
  ['long names that are equal in UTF-8', `${long}\ud800`, `${long}\ufffd`],
  ['names that are equal in JSON', undefined as never, null as never],
])('%s are different rooms', async (_, room, similar) => {
  const [a, b, c] = await start()
  const clients = [await site.connect(c, [room]), await site.connect(a, [similar]), await site.connect(b, [similar])]
  a.to([room]).emit('x', 'room')
  a.to([similar]).emit('x', 'similar')
  a.except([room]).emit('x', 'others')
  await site.advance(20)
  expect(clients.map(({ heard }) => heard.join())).toEqual(['room', 'similar,others', 'similar,others'])
})

test('objects that look equal are different rooms, as without an adapter', async () => {
  const [a] = await start()
  const room = {} as never
  const clients = [await site.connect(a, [room]), await site.connect(a, [{} as never])]
  a.to([room]).emit('x', 'room')
  await site.advance(20)
  expect(clients.map(({ heard }) => heard)).toEqual([['room'], []])
})
