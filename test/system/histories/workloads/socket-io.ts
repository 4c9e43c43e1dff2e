import { createAdapter } from 'grapevine-rx/socket.io'
import { filter } from 'rxjs'
import { Server } from 'socket.io'
import { Client, withEngine } from '../../../integrations/socket.io/simulated.js'
import type { History, Process } from '../history.js'
import type { Plan } from '../plan.js'
import type { Workload } from '../workload.js'

const userCount = 6
const rooms = ['red', 'green', 'blue']

interface Event {
  readonly sender: Process
  /** The target room, or `undefined` if the event goes to all clients. */
  readonly room: string | undefined
  readonly atMs: number
}

/**
 * A client's session, which starts with a fresh connection and continues through every reconnection where `recovered`
 * is true.
 */
interface Span {
  /** When the server added the client to its room. */
  joinedMs: number
  /** The indexes of the events received. */
  readonly heard: Set<number>
  isWelcomed: boolean
}

/** Tests Socket.IO's connection state recovery. Clients disconnect at random and reconnect to any server. */
export const socketIo: Workload = {
  name: 'socket.io',
  actEveryMs: 300,
  // A client may wait 25 s for a vanished machine, and the fault may happen just before the applications stop.
  settleMs: 30_000,
  begin: (history) => {
    const { dice } = history
    const site: Site = { history, servers: new Map(), events: [], routeByRoom: dice.chance(0.3) }
    const users = Array.from({ length: userCount }, (_, i) => new User(site, `user ${i}`, rooms[i % rooms.length]!))
    const closesFirst = dice.chance(0.5)
    return {
      start: (process) => {
        const adapter = createAdapter(process.gossip, { routeByRoom: site.routeByRoom })
        const io = withEngine(new Server({ adapter, connectionStateRecovery: {} }), process.time)
        site.servers.set(process, io)
        io.on('connection', (socket) => {
          const user = users[socket.handshake.auth['index'] as number]!
          if (socket.recovered) return
          void Promise.resolve(socket.join(user.room)).then(() => socket.emit('welcome', history.nowMs))
        })
        const closing$ = process.gossip.status$.pipe(filter((status) => closesFirst && status === 'draining'))
        closing$.subscribe(() => void io.close())
        process.ended$.subscribe(() => users.forEach((user) => user.lose(process)))
        if (site.servers.size === 1) users.forEach((user, index) => void user.run(index))
        return {
          ready: adapter.ready(),
          act: () => {
            const room = dice.chance(0.8) ? dice.one(rooms) : undefined
            const index = site.events.push({ sender: process, room, atMs: history.nowMs }) - 1
            io.to(room ?? []).emit('x', index)
            history.trace(process, `emits ${index} to ${room ?? 'all'}`)
          },
        }
      },
      check: () => users.forEach((user) => user.end()),
    }
  },
}

/**
 * Returns a label for the plan's fault. Pauses and partitions are split at 20 s, the longest that the guide promises to
 * wait for.
 */
export const faultClassOf = ({ fault: { kind, durationMs }, secondPause }: Plan): string => {
  if (kind !== 'pause' && kind !== 'partition') return kind
  return `${kind} of ${Math.max(durationMs, secondPause?.durationMs ?? 0) <= 20_000 ? 'up to' : 'over'} 20 s`
}

interface Site {
  readonly history: History
  readonly servers: Map<Process, Server>
  readonly events: Event[]
  readonly routeByRoom: boolean
}

class User {
  #client: Client | undefined
  #server: Process | undefined
  #span: Span = { joinedMs: Infinity, heard: new Set(), isWelcomed: false }
  #awaySinceMs = 0
  #isEnding = false

  constructor(
    private readonly site: Site,
    private readonly name: string,
    readonly room: string,
  ) {}

  /** Repeatedly connects, waits, disconnects and waits again. Once the applications stop acting, it stays connected. */
  async run(index: number): Promise<void> {
    const { history, servers } = this.site
    const { dice } = history
    for (;;) {
      await history.sleep(dice.between(1, dice.one([50, 3000])))
      const candidates = history.running.filter(({ readyMs, leaveMs }) => readyMs < Infinity && leaveMs === Infinity)
      if (candidates.length === 0) continue
      const server = dice.one(candidates)
      this.#server = server
      this.#client?.reconnect(servers.get(server)!)
      this.#client ??= this.#createClient(servers.get(server)!, index)
      const client = this.#client
      const isOpen = (): boolean => client.socket.io.engine.readyState !== 'closed'
      const attemptMs = history.nowMs
      while (isOpen() && !client.socket.connected) await history.sleep(20)
      if (client.socket.connected && client.socket.recovered) this.#checkRecovery(attemptMs)
      const untilMs = history.nowMs + dice.between(200, 10_000)
      while (isOpen() && (history.nowMs < untilMs || history.quietMs < Infinity)) await history.sleep(100)
      if (isOpen()) this.#disconnect(dice.chance(0.7))
    }
  }

  lose(server: Process): void {
    if (server === this.#server) this.#disconnect(true)
  }

  end(): void {
    const { history } = this.site
    if (this.#client?.socket.connected !== true) history.violate('each client connects', this.name)
    else this.#expect('a client that stays connected gets each event', Infinity, Infinity)
    this.#isEnding = true
    this.#client?.close()
  }

  /** Drops the connection. `isNoticed` controls whether the server finds out. */
  #disconnect(isNoticed: boolean): void {
    this.#isEnding = true
    this.#client?.cut()
    if (isNoticed) this.#client?.drop()
    else this.#client?.socket.io.engine.close()
  }

  #createClient(server: Server, index: number): Client {
    const { history } = this.site
    const client = new Client(history.cluster, server, '/')
    const { socket } = client
    socket.auth = { index }
    socket.on('welcome', (joinedMs: number) => Object.assign(this.#span, { joinedMs, isWelcomed: true }))
    socket.on('x', (event: number) => this.#hear(event))
    socket.on('disconnect', () => this.#judgeDisconnection())
    // Watch for the raw CONNECT packet, so that we see the connection before the client emits its buffered events.
    socket.io.on('packet', ({ type, data }) => {
      if (type.valueOf() !== 0) return
      const isRecovered = (data as { sid: string }).sid === sid
      sid = (data as { sid: string }).sid
      this.#connected(isRecovered)
    })
    let sid: string | undefined
    return client
  }

  #connected(isRecovered: boolean): void {
    const { history } = this.site
    const { isWelcomed } = this.#span
    this.#isEnding = false
    history.trace(this.#server!, `connects ${this.name} of ${this.room}, ${isRecovered ? 'recovered' : 'afresh'}`)
    if (isWelcomed)
      history.count(`${isRecovered ? 'recoveries' : 'refusals'} with the fault ${faultClassOf(history.plan)}`)
    if (isRecovered) return
    if (isWelcomed && history.fault === undefined)
      history.violate('each client recovers in a calm deploy', `${this.name} at ${history.nowMs} ms`)
    this.#span = { joinedMs: Infinity, heard: new Set(), isWelcomed: false }
  }

  #judgeDisconnection(): void {
    const { history } = this.site
    const server = this.#server!
    this.#awaySinceMs = history.nowMs
    history.trace(server, `loses ${this.name}`)
    if (this.#isEnding || server.leaveMs < Infinity) return
    history.count('clients that were told of a loss')
    if (history.fault === undefined || history.fault.victims[0]!.wasKilled)
      history.violate(
        'neither a deploy nor a crash disconnects the clients of other servers',
        `${this.name} at ${server.id}`,
      )
  }

  #hear(index: number): void {
    const { history, events } = this.site
    const { heard } = this.#span
    const { sender, room } = events[index]!
    const detail = `${this.name} at ${this.#server!.id} gets ${index} of ${sender.id}`
    if (heard.has(index)) history.violate('no event arrives twice', detail)
    if ((room ?? this.room) !== this.room) history.violate('a client gets only the events of its rooms', detail)
    heard.add(index)
    history.count('events received')
    const before = events.findLastIndex((event, i) => i < index && event.sender === sender && this.#isDue(event))
    if (before !== -1 && !heard.has(before))
      history.violate('the events of a sender have no hole', `${detail} without ${before}`)
  }

  #checkRecovery(attemptMs: number): void {
    this.#expect('"recovered" is true only if no event is missing', attemptMs, this.#awaySinceMs)
  }

  /**
   * Checks that the client received every event it was due. If a sender crashed or exited during a partition, no server
   * may know about its last events, so only those sent after the client disconnected are required.
   */
  #expect(rule: string, untilMs: number, awaySinceMs: number): void {
    const { history, events } = this.site
    const { fault } = history
    const hasEndedUnseen = ({ wasKilled, endMs }: Process): boolean =>
      wasKilled || (fault?.kind === 'partition' && endMs >= fault.fromMs && endMs <= fault.untilMs)
    const missing = [...events.keys()].filter((index) => {
      const event = events[index]!
      const isExcused = hasEndedUnseen(event.sender) && event.atMs < awaySinceMs
      return event.atMs < untilMs && this.#isDue(event) && !this.#span.heard.has(index) && !isExcused
    })
    const shown = missing.slice(0, 5).map((index) => `${index} of ${events[index]!.sender.id}`)
    if (missing.length > 0) history.violate(rule, `${this.name} at ${this.#server!.id} lacks ${shown.join(', ')}`)
  }

  #isDue({ room, atMs }: Event): boolean {
    return atMs > this.#span.joinedMs && (room ?? this.room) === this.room
  }
}
