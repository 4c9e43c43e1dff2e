// People copy recipes into their apps, so client input must not be able to crash one.
import { once } from 'node:events'
import { createServer, type ServerResponse } from 'node:http'
import { type AddressInfo, connect } from 'node:net'
import * as grapevine from 'grapevine-rx'
import * as messages from 'grapevine-rx/messages'
import { createPresence, type Presence } from 'grapevine-rx/presence'
import { createSharedMap } from 'grapevine-rx/shared-map'
import { SimulatedCluster } from 'grapevine-rx/testing'
import * as rxjs from 'rxjs'
import { Server } from 'socket.io'
import { io } from 'socket.io-client'
import { firstMessageOf } from '../integrations/inspector/first-message.js'
import { load } from './load.js'
import { blocksOf, blockWith, pages, read } from './support.js'

/** A no-op decorator. Jest can't load NestJS, and the methods under test don't need its decorators. */
const decorator = () => () => undefined

/** Creates a presence instance with room for only a few entries. */
const smallPresence = (): Presence =>
  createPresence(new SimulatedCluster({ options: { limits: { maxKeysPerPeer: 16 } } }).start('a'))

const listen = async () => {
  const server = createServer()
  await once(server.listen(0, '127.0.0.1'), 'listening')
  return { server, port: (server.address() as AddressInfo).port }
}

test('every recipe handles errors from streams that can fail, since RxJS would throw them as uncaught', () => {
  // Matches a call that returns such a stream, at most one `pipe`, and then a `subscribe` without an observer object.
  const call = /(?:\.request|\.requestAny|\.stream|\.streamAny|\bclusterFeed)(?:<.*?>)?\(/.source
  const unhandled = new RegExp(`${call}.*(?:\\n +\\.pipe\\(.*)?\\s*\\.subscribe\\((?!\\{)`)
  const blocks = pages.flatMap(blocksOf).filter(({ code }) => unhandled.test(code))
  expect(blocks.map(({ page, line }) => `${page}:${line}`)).toEqual([])
})

/** Creates the browser guide's controller, with its timer running on the cluster's virtual clock. */
const feedController = (graceMs: number) => {
  const cluster = new SimulatedCluster()
  const imports = {
    '@nestjs/common': { Controller: decorator, Get: decorator, Req: decorator, Res: decorator, UseGuards: decorator },
    'grapevine-rx': grapevine,
    'grapevine-rx/nestjs': { InjectSharedMap: decorator },
    './auth.guard.js': {},
    rxjs: { ...rxjs, timer: (dueMs: number) => rxjs.timer(dueMs, cluster.scheduler) },
  }
  const recipe = blockWith('docs/guides/browsers.md', 'class FeedController')
  const { FeedController } = load(recipe, imports) as {
    FeedController: new (...services: object[]) => { feed(request: object, response: grapevine.HttpResponse): void }
  }
  const gossip = cluster.start('a')
  const presence = createPresence(gossip, { graceMs })
  const controller = new FeedController(gossip, presence, createSharedMap(gossip, 'flags'))
  return { cluster, presence, controller }
}

test('browser guide: the feed drops a silent user within about a minute, but keeps one who reconnects', async () => {
  const { cluster, presence, controller } = feedController(10_000)
  const { server, port } = await listen()
  /** Connects a client that never reads from or closes its connection. */
  const connectAs = async (id: string): Promise<ServerResponse> => {
    connect(port, '127.0.0.1').unref().write('GET / HTTP/1.1\r\nHost: shop\r\n\r\n')
    const [, response] = (await once(server, 'request')) as [unknown, ServerResponse]
    controller.feed({ url: '/', user: { id, rooms: ['lobby'] } }, response)
    return response
  }
  const left: string[] = []
  presence.changes$('lobby').subscribe((change) => {
    if (change.kind === 'left' && change.isLast) left.push(change.id)
  })

  try {
    const startMs = cluster.now()
    await connectAs('vanished')
    const connected = await connectAs('connected')
    while (!connected.writableEnded) await cluster.advanceByAsync(100)
    expect(cluster.now() - startMs).toBeGreaterThanOrEqual(40_000)
    await cluster.advanceByAsync(500)
    await connectAs('connected')
    await cluster.advanceByAsync(startMs + 60_500 - cluster.now())
    expect(left).toEqual(['vanished'])
  } finally {
    server.close().closeAllConnections()
  }
})

test('browser guide: the feed shows its user as online, ignores odd URLs, and cleans up if a room name is invalid', async () => {
  const { presence, controller } = feedController(0)
  const { server, port } = await listen()
  const firstMessage = async (url: string, rooms = ['lobby']) => {
    const message = firstMessageOf(`http://127.0.0.1:${port}`)
    const [, response] = (await once(server, 'request')) as [unknown, ServerResponse]
    const closed = once(response, 'close')
    controller.feed({ url, user: { id: 'ada', rooms } }, response)
    return JSON.stringify(await message.finally(() => closed))
  }
  const logError = jest.spyOn(console, 'error').mockImplementation(() => undefined)

  try {
    expect(await firstMessage('/feed?topic=lobby')).toContain('["ada",[{}]]')
    for (const url of ['//', '/feed?topic=%ff', '/feed?topic=__proto__&topic='])
      expect(await firstMessage(url)).not.toContain('ada')
    await expect(firstMessage('/feed', ['lobby', 'x'.repeat(600)])).rejects.toThrow()
    expect(logError).toHaveBeenCalledWith(expect.stringContaining('events failed: ValueError'))
    expect(presence.list('lobby').size).toBe(0)
  } finally {
    logError.mockRestore()
    server.close().closeAllConnections()
  }
})

test('no recipe writes server-sent events directly, bypassing the buffer limit in sendEvents', () => {
  const blocks = pages.flatMap(blocksOf).filter(({ code }) => /@Sse\(|text\/event-stream/.test(code))
  expect(blocks.map(({ page, line }) => `${page}:${line}`)).toEqual([])
})

test('the example chat gateway disconnects clients that have invalid credentials or exceed its capacity', async () => {
  const folder = 'examples/nest-and-angular/server'
  const imports = {
    '@nestjs/common': { createParamDecorator: decorator, Logger: { warn: () => undefined } },
    '@nestjs/websockets': { WebSocketGateway: decorator, WebSocketServer: decorator },
    '../contract.js': load(read(`${folder}/contract.ts`), {}),
  }
  const user = load(read(`${folder}/web/user.ts`), imports)
  const { ChatGateway } = load(read(`${folder}/web/chat.gateway.ts`), { ...imports, './user.js': user }) as {
    ChatGateway: new (gossip: object, presence: Presence) => { handleConnection(socket: unknown): Promise<void> }
  }
  const gateway = new ChatGateway({ name: 'a' }, smallPresence())
  const { server, port } = await listen()
  const handled: Promise<void>[] = []
  const sockets = new Server(server)
  sockets.on('connection', (socket) => void handled.push(gateway.handleConnection(socket)))
  const greetingOf = (auth: object) => {
    const client = io(`http://127.0.0.1:${port}`, {
      auth,
      transports: ['websocket'],
      reconnection: false,
      forceNew: true,
    })
    const events = ['welcome', 'disconnect'].map((event) => new Promise((end) => client.on(event, () => end(event))))
    return Promise.race(events)
  }
  try {
    const invalid = [{}, { token: ['ada'], room: 'lobby' }, { token: 'ada', room: { toString: 1 } }]
    expect(await Promise.all(invalid.map(greetingOf))).toEqual(['disconnect', 'disconnect', 'disconnect'])
    const crowd = await Promise.all(Array.from({ length: 16 }, () => greetingOf({ token: 'ada', room: 'lobby' })))
    expect(new Set(crowd)).toEqual(new Set(['welcome', 'disconnect']))
    await Promise.all(handled)
  } finally {
    await sockets.close()
  }
})

test("ownership guide: a board's cursors are tracked by its current owner, through a partition and a crash", async () => {
  const { createCursors } = load(blockWith('docs/guides/ownership.md', 'createCursors'), {
    'grapevine-rx/messages': messages,
  }) as {
    createCursors: (gossip: grapevine.Gossip) => (move: object) => rxjs.Observable<object>
  }
  const cluster = new SimulatedCluster()
  const moves = new Map(
    ['a', 'b', 'c'].map((name) => [name, createCursors(cluster.start(name, { options: { name } }))]),
  )
  const usersSeenBy = async (user: string) =>
    Object.keys(await cluster.settle(moves.get(user)!({ board: 'plan', user, x: 1, y: 2 })))
  cluster.advanceBy(3000)
  const [owner, second, third] = cluster.gossip('a').owners('plan') as [string, string, string]
  expect([await usersSeenBy(owner), await usersSeenBy(second)]).toEqual([[owner], [owner, second]])

  cluster.network.partition([owner])
  cluster.advanceBy(20_000)
  expect([await usersSeenBy(third), await usersSeenBy(owner)]).toEqual([[third], [owner, second]])

  cluster.network.heal()
  cluster.advanceBy(20_000)
  cluster.crash(owner)
  cluster.advanceBy(3000)
  expect([await usersSeenBy(second), await usersSeenBy(third)]).toEqual([[second], [second, third]])
})
