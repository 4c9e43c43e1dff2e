// These tests run a real server, `a`, against a plain node, `b`, that sends messages based on the golden examples.
import type { Diagnostic } from 'grapevine-rx'
import { createMessages } from 'grapevine-rx/messages'
import { EMPTY, firstValueFrom, merge, type Observable, toArray } from 'rxjs'
import { hashOf } from '../../../src/integrations/socket.io/routes.js'
import { digestOf, socketIoFormat } from '../../../src/integrations/socket.io/servers.js'
import { shorten } from '../../../src/integrations/socket.io/socket-io.js'
import { Site, type SiteOptions } from '../../integrations/socket.io/simulated.js'
import { goldenExamples } from './golden.js'

const golden = goldenExamples(socketIoFormat)

let site: Site
afterEach(() => site.close())

const start = async (options: SiteOptions = {}, report = golden['sync']) => {
  site = new Site({ recovery: {}, ...options })
  const a = site.start('a')
  const b = createMessages(site.cluster.start('b', { seeds: ['a'] }), { namespace: 'socket.io:main' })
  b.answer('sync', () => ({ live: [], missing: [], departures: [], ...(report as object) }))
  b.answerStream('rooms', () => EMPTY)
  await site.advance(1000)
  const ask = (topic: string, value?: unknown) => site.settle(firstValueFrom(b.request(a.gossip.name, topic, value)))
  const synced = (await ask('sync', report)) as { lastId: string }
  const client = await site.connect(a, ['room'])
  // The examples use placeholders for random IDs.
  const ids = {
    SENDER: synced.lastId.slice(0, 8),
    PID: Reflect.get(client.socket, '_pid') as string,
    SID: client.socket.id!,
  }
  const example = (title: string): object =>
    JSON.parse(
      JSON.stringify(golden[title]).replace(/SENDER|PID|SID/g, (name) => ids[name as keyof typeof ids]),
    ) as object
  return { a, b, client, ask, synced, example }
}

const all = (values$: Observable<unknown>) => site.settle(firstValueFrom(values$.pipe(toArray())))

test("a server's outgoing messages match the golden examples", async () => {
  const { a, b, example } = await start()
  const sent: unknown[] = []
  merge(b.of$('event'), b.of$('control')).subscribe(({ value }) => sent.push(value))
  a.to('room').emit('x', 1)
  a.to('room').except('other').compress(false).emit('x', 2)
  a.in('room').socketsJoin('new')
  a.in('room').socketsLeave('new')
  a.in('room').disconnectSockets(true)
  a.serverSideEmit('hello', 1)
  await site.advance(100)
  const titles = ['event', 'event with exceptions and flags', 'join', 'leave', 'disconnect', 'server event']
  expect(sent.slice(-titles.length)).toEqual(titles.map(example))
})

test('a server acts on the golden event and control messages', async () => {
  const { a, b, client, ask, example } = await start()
  const socket = client.onServer()
  const heard = jest.fn()
  a.on('hello', heard)
  for (const title of ['event', 'event with exceptions and flags']) b.broadcast('event', example(title))
  for (const title of ['server event', 'join']) b.broadcast('control', example(title))
  expect(await ask('fetch', example('fetch'))).toMatchObject([
    { id: socket.id, rooms: [socket.id, 'room', 'new'], data: {} },
  ])
  b.broadcast('control', example('disconnect'))
  await site.advance(100)
  expect([client.heard, heard.mock.calls, socket.connected]).toEqual([[1, 2], [[1]], false])
})

test('a server answers the golden requests with the golden responses', async () => {
  const { a, b, client, ask, synced, example } = await start()
  const { generation } = a.gossip.members.get(a.gossip.name)!
  expect(synced).toEqual({ ...example('sync response'), generation })
  a.on('ask', (answer: (value: number) => void) => answer(6))
  client.socket.on('ask', (answer: (value: number) => void) => answer(7))
  expect(await ask('ask-server', example('ask-server'))).toEqual([6])
  expect(await all(b.stream(a.gossip.name, 'ask-clients', example('ask-clients')))).toEqual(
    example('ask-clients responses'),
  )
  client.drop()
  a.to('room').emit('x', 1)
  expect(await ask('find', example('find'))).toEqual(example('offer'))
  const parts = (await all(b.stream(a.gossip.name, 'take', [example('offer')]))) as object[]
  const [positions, event, session] = example('take responses') as object[]
  expect(parts).toEqual([positions, event, { ...session, remainingMs: expect.closeTo(120_000, -3) as number }])
})

test("a server doesn't recover a client's session if it gets the golden sync response with a missing server", async () => {
  const { a, client } = await start({}, golden['sync response with a missing server and a departure'])
  client.drop()
  expect(await site.reconnect(client, a)).toBe(false)
})

test('the room, server list and long name hashes match the golden examples', async () => {
  const { a, b } = await start({ routeByRoom: true })
  const hashes = {
    room: hashOf('/', 'room'),
    servers: digestOf(['a:7000', 'b:7000']),
    longName: shorten('x'.repeat(129)),
  }
  expect(hashes).toEqual(golden['hashes'])
  const rooms = await site.settle(firstValueFrom(b.stream(a.gossip.name, 'rooms')))
  const { added } = golden['rooms response'] as { added: number[] }
  expect(rooms).toEqual({ ...(golden['rooms response'] as object), added: expect.arrayContaining(added) as number[] })
})

test('if a server uses an unknown format version, its peer reports it, denies recovery and disconnects clients', async () => {
  const { a, b, client, ask, example } = await start({}, { format: 2 })
  const reports: Diagnostic[] = []
  a.gossip.diagnostics$.subscribe((diagnostic) => reports.push(diagnostic))
  await expect(ask('fetch', example('fetch'))).rejects.toThrow(/version 2 .* only version 1/)
  client.drop()
  expect(await site.reconnect(client, a)).toBe(false)
  site.cluster.advanceBy(61_000) // duplicate diagnostics are suppressed for a minute
  b.broadcast('event', example('event'))
  await site.until(() => !client.socket.connected)
  expect([client.heard, reports]).toMatchObject([[], [{ kind: 'unknown-format', peer: 'b:7000' }]])
})

test('a server disconnects its clients if it receives a control message of an unknown kind', async () => {
  const { b, client } = await start()
  b.broadcast('control', { kind: 'later' })
  await site.advance(100)
  expect(client.socket.connected).toBe(false)
})
