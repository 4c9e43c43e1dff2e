import * as fc from 'fast-check'
import { Server } from 'socket.io'
import { type Client, neverMs, type Node, Site, type SiteOptions, withEngine } from './simulated.js'

const clientCount = 6
/**
 * Returns a client's namespace. Clients 0 to 3 use the main one, and the other two share a dynamic namespace that not
 * every server has.
 */
const namespaceOf = (client: number): string => (client < 4 ? '/' : '/document-1')

const client = fc.nat(clientCount - 1)
/** Generates a room. A number stands for the room named after that client's socket ID. */
const room = fc.oneof(
  { arbitrary: fc.constantFrom('red', 'green', '__proto__'), weight: 3 },
  { arbitrary: client, weight: 1 },
)
const target = { client, rooms: fc.array(room, { maxLength: 2 }), except: fc.array(room, { maxLength: 1 }) }
const kind = <const K extends string[]>(...kinds: K) => fc.constantFrom<K[number]>(...kinds)

const operation = fc.oneof(
  { weight: 6, arbitrary: fc.record({ kind: kind('emit', 'emit binary', 'broadcast', 'ask', 'fetch'), ...target }) },
  { weight: 3, arbitrary: fc.record({ kind: kind('socketsJoin', 'socketsLeave'), ...target, room }) },
  { weight: 4, arbitrary: fc.record({ kind: kind('join', 'join', 'leave', 'emit to one', 'ask one'), client, room }) },
  { weight: 1, arbitrary: fc.record({ kind: kind('disconnect', 'disconnectSockets'), ...target }) },
)

/**
 * Generates a step: a batch of operations that one server runs synchronously, optionally after a server starts to join
 * or leave.
 */
const step = fc.record({
  server: fc.nat(),
  change: fc.constantFrom(undefined, undefined, undefined, 'join', 'leave'),
  operations: fc.array(operation, { minLength: 1, maxLength: 6 }),
})

type Operation = typeof operation extends fc.Arbitrary<infer T> ? T : never
type Step = typeof step extends fc.Arbitrary<infer T> ? T : never

/**
 * Runs operations against either a single server or a cluster, and records what the clients and the application
 * observe.
 */
class ObservedServers {
  readonly clients: Client[] = []
  readonly results: Promise<unknown>[] = []

  /**
   * Maps socket IDs, which differ between the two setups, to comparable labels: the client's index and how many IDs it
   * has had.
   */
  readonly #labels = new Map<string, string>()

  constructor(readonly site: Site) {}

  add(server: Server): void {
    const i = this.clients.length
    const client = this.site.client(server, namespaceOf(i))
    client.socket.on('ask', (value: number, answer: (i: number) => void) => {
      client.heard.push(value)
      answer(i)
    })
    client.socket.on('disconnect', (reason) => reason === 'io server disconnect' && client.heard.push(reason))
    const ids = new Set<string>()
    client.socket.on('connect', () => this.#labels.set(client.socket.id!, `${i}.${ids.add(client.socket.id!).size}`))
    this.clients.push(client)
  }

  run(server: Server, operation: Operation, value: number): void {
    const nameOf = (room: string | number): string => (typeof room === 'string' ? room : this.clients[room]!.socket.id!)
    const namespace = server.of(namespaceOf(operation.client))
    const socket = namespace.sockets.get(nameOf(operation.client))
    if (!('rooms' in operation)) {
      if (operation.kind === 'join') void socket?.join(nameOf(operation.room))
      else if (operation.kind === 'leave') void socket?.leave(nameOf(operation.room))
      else if (operation.kind === 'emit to one') socket?.emit('x', value)
      else socket?.emit('ask', value, (answer: number) => this.results.push(Promise.resolve(answer)))
      return
    }
    const from = operation.kind === 'broadcast' ? socket?.broadcast : namespace
    const selected = from?.to(operation.rooms.map(nameOf)).except(operation.except.map(nameOf))
    if (selected === undefined) return
    if (operation.kind === 'socketsJoin') selected.socketsJoin(nameOf(operation.room))
    else if (operation.kind === 'socketsLeave') selected.socketsLeave(nameOf(operation.room))
    else if (operation.kind === 'disconnect') socket?.disconnect()
    else if (operation.kind === 'disconnectSockets') selected.disconnectSockets()
    else if (operation.kind === 'ask') {
      this.results.push(
        selected
          .timeout(neverMs)
          .emitWithAck('ask', value)
          .then((all: number[]) => all.sort()),
      )
    } else if (operation.kind === 'fetch') {
      const ids = selected.fetchSockets().then((all) => all.map(({ id }) => this.#labels.get(id)).sort())
      this.results.push(ids)
    } else selected.emit('x', operation.kind === 'emit binary' ? { bytes: Buffer.from([value]) } : value)
  }

  sharesOwnRoom(client: number): boolean {
    const { server, socket } = this.clients[client]!
    return [...(server.of(namespaceOf(client)).adapter.rooms.get(socket.id!) ?? [])].some((id) => id !== socket.id)
  }

  async observe() {
    const results = await this.site.settle(Promise.all(this.results.splice(0)))
    const roomsOf = (client: Client) =>
      [...client.onServer().rooms].map((name) => this.#labels.get(name) ?? name).sort()
    return {
      results: results.map(String).sort(),
      heard: this.clients.map(({ heard }) => JSON.stringify(heard.splice(0))),
      rooms: this.clients.map((client) => client.socket.connected && roomsOf(client)),
    }
  }
}

/**
 * Removes the `ask` operations that precede a disconnect in the same step, since a disconnected client can't respond.
 */
const withoutVainQuestions = (operations: readonly Operation[]): Operation[] => {
  const last = operations.findLastIndex(({ kind }) => kind.startsWith('disconnect'))
  return operations.filter(({ kind }, i) => i > last || !kind.startsWith('ask'))
}

const compare = async (options: SiteOptions, steps: readonly Step[]): Promise<void> => {
  const site = new Site(options)
  const prepare = <S extends Server>(server: S): S => {
    server.of(/^\/document-\d+$/).on('connection', (socket) => socket.recovered || socket.emit('welcome'))
    return server
  }
  const single = prepare(withEngine(new Server(options.recovery && { connectionStateRecovery: options.recovery })))
  const servers: Node[] = (await site.startThree()).map(prepare)
  const expected = new ObservedServers(site)
  const actual = new ObservedServers(site)
  const everybody = (): Client[] => [...expected.clients, ...actual.clients]
  const connectAll = async (): Promise<void> => {
    for (const { socket } of everybody()) if (!socket.active) socket.connect()
    await site.until(() => everybody().every(({ socket }) => socket.connected))
    await site.advance(5)
  }
  for (let i = 0; i < clientCount; i++) {
    expected.add(single)
    actual.add(servers[i % 3]!)
  }
  const move = (from: (server: Server) => boolean, to: Node): void =>
    actual.clients.forEach((client, i) => {
      if (!from(client.server)) return
      client.drop()
      client.reconnect(to)
      const twin = expected.clients[i]!
      // With recovery, moving should look the same as staying connected, except that Socket.IO re-adds the socket to
      // its own room.
      if (options.recovery) return void twin.onServer().join(twin.socket.id!)
      twin.drop()
      twin.reconnect(single)
    })

  let value = 0
  try {
    for (const [i, { server: choice, change, operations }] of steps.entries()) {
      await connectAll()
      if (change === 'join' && servers.length < 5) {
        const donor = servers[choice % servers.length]
        servers.push(prepare(site.start(`new-${i}`)))
        move((server) => server === donor, servers.at(-1)!)
      } else if (change === 'leave' && servers.length > 2) {
        const [old] = servers.splice(choice % servers.length, 1)
        void old!.close().then(() => old!.gossip.leave())
        move((server) => server === old, servers[0]!)
      }
      await connectAll()
      const server = servers[choice % servers.length]!
      for (const operation of withoutVainQuestions(operations)) {
        const needsSocket = !('rooms' in operation) || operation.kind === 'broadcast' || operation.kind === 'disconnect'
        if (needsSocket && actual.clients[operation.client]!.server !== server) continue
        // With recovery, Socket.IO sends an `ask` for one socket to everyone in its room, though only that socket can
        // respond.
        if (options.recovery && operation.kind === 'ask one' && expected.sharesOwnRoom(operation.client)) continue
        value += 1
        expected.run(single, operation, value)
        actual.run(server, operation, value)
      }
      await site.settle(server.fetchSockets()) // queues behind the operations on every server, even if the sender is still starting
      await site.advance(30)
      const context = JSON.stringify({ step: i, server: server.name, change, operations })
      expect({ context, ...(await actual.observe()) }).toEqual({ context, ...(await expected.observe()) })
    }
    expect(site.diagnostics).toEqual([])
  } finally {
    await site.close()
  }
}

test.each<[string, SiteOptions]>([
  ['by default', {}],
  ['with routeByRoom', { routeByRoom: true }],
  ['with recovery', { recovery: {} }],
  ['with recovery and routeByRoom', { recovery: {}, routeByRoom: true }],
])(
  'a cluster whose servers join and leave behaves like one server with the in-memory adapter, %s',
  async (_, options) => {
    const steps = fc.array(step, { minLength: 15, maxLength: 25 })
    await fc.assert(
      fc.property(steps, (all) => compare(options, all)),
      { numRuns: 12, endOnFailure: true },
    )
  },
)
