import { firstValueFrom, map, Observable, takeUntil, timer } from 'rxjs'
import type { BroadcastFlags, Room } from 'socket.io-adapter'
import type { PeerName } from '../../index.js'
import type { Ack, Command, Count, Namespaces, Selection } from './namespaces.js'
import type { Routes } from './routes.js'
import { type Call, codeOf, isGone, type Servers } from './servers.js'
import type { Sessions } from './sessions.js'
import { asJson, type Data, type IoSocket, isSmall } from './socket-io.js'

/** Nearly all messages are events. They are short, because writing and parsing JSON is the largest cost of the adapter. */
type Event = readonly [
  id: string,
  namespace: string,
  Data,
  rooms: readonly Room[],
  except?: readonly Room[],
  flags?: BroadcastFlags,
]

/** All other messages. A later version may add kinds, which this one ignores. */
type Notice =
  | readonly ['command', Selection, Command]
  | readonly ['server-event', namespace: string, Data]
  /** The sender could not encode an event. */
  | readonly ['lost', Selection]

/** An event that asks for acknowledgements yields the number of its receivers on a server, and then their answers. */
type Report = readonly ['count', clients: number] | readonly ['ack', answer: unknown]

/** As in the other adapters of Socket.IO. */
const defaultTimeoutMs = 5000

/** Carries out the operations of Socket.IO on all servers. On this server they take effect at once, as with the in-memory adapter. */
export class Operations {
  readonly #fetch$: Call<Selection, unknown[]>
  readonly #askServer$: Call<[namespace: string, Data], unknown[]>
  readonly #askClients$: Call<[Selection, Data, BroadcastFlags], Report>

  constructor(
    private readonly servers: Servers,
    private readonly routes: Routes,
    private readonly namespaces: Namespaces,
    private readonly sessions: Sessions,
  ) {
    const { messages } = servers
    messages.of$<Event>('event').subscribe(({ value }) => servers.guard(() => this.#receiveEvent(value)))
    messages.of$<Notice>('notice').subscribe(({ value }) => servers.guard(() => this.#receiveNotice(value)))
    this.#fetch$ = servers.defineRequest('fetch', async (selection) => (await this.#find(selection)).map(describe))
    this.#askServer$ = servers.defineRequest('ask-server', ([namespace, data]) => {
      const local = namespaces.get(namespace).at(-1)
      if (local === undefined) return []
      return new Promise<unknown[]>((resolve) =>
        local.nsp._onServerSideEmit([...data, (answer: unknown) => resolve([asJson(answer) ?? null])]),
      )
    })
    this.#askClients$ = servers.defineStream('ask-clients', (event) =>
      this.#askLocalClients$(...event).pipe(map((report) => asJson(report) as Report)),
    )
  }

  emit(selection: Selection, data: Data, flags: BroadcastFlags): void {
    const { namespace, rooms, except } = selection
    const isLocal = flags.local === true
    const id = this.servers.positions.nextId(isLocal)
    const isPlain = except.length === 0 && flags.volatile === undefined && flags.compress === undefined
    const event: Event = isPlain ? [id, namespace, data, rooms] : [id, namespace, data, rooms, except, flags]
    this.servers.whenStarted(() => {
      if (isLocal || this.#send(selection, 'event', event)) return
      if (flags.volatile === undefined) this.#send(selection, 'notice', ['lost', selection])
    })
    this.#deliver(selection, data, flags, id)
  }

  command(selection: Selection, command: Command, flags: BroadcastFlags): void {
    if (flags.local !== true) {
      this.servers.whenStarted(() => {
        this.#send(selection, 'notice', ['command', selection, command])
        if (command[0] === 'join') this.routes.suspend()
      })
      this.#endAbsentSessions(selection, command)
    }
    for (const local of this.namespaces.get(selection.namespace)) local.execute(selection, command)
  }

  /** With a function as the last argument, it gathers the answers of the other servers. */
  emitToServers(namespace: string, data: unknown[]): void {
    const everybody = { namespace, rooms: [], except: [] }
    if (typeof data.at(-1) !== 'function')
      return this.servers.whenStarted(() => this.#send(everybody, 'notice', ['server-event', namespace, data]))
    const ack = data.pop() as (error: Error | null, answers: unknown[]) => void
    const gathered = this.#gather(everybody, (peer) => this.#askServer$(peer, [namespace, data], defaultTimeoutMs))
    void gathered.then(([error, answers]) => this.servers.guard(() => ack(error, answers)))
  }

  emitWithAck(selection: Selection, data: Data, flags: BroadcastFlags, count: Count, ack: Ack): void {
    const { servers, routes } = this
    // Socket.IO needs exactly as many counts as `serverCount` says now. The last one has the clients of all servers.
    servers.live.forEach(() => count(0))
    // The sum waits for this server, for the list of the others, and then for each of them.
    let [missingCounts, clients] = [flags.local === true ? 1 : 2, 0]
    const add = (further: number): void => {
      clients += further
      if (--missingCounts === 0) servers.guard(() => count(clients))
    }
    // A short timeout must not take the event out of the queue. Socket.IO ignores late answers.
    const end$ = timer(Math.max(flags.timeout ?? 0, defaultTimeoutMs), servers.keys.scheduler)
    const follow = (reports$: Observable<Report>): void => {
      let hasCount = false
      const next = (report: Report): void => {
        hasCount = true
        if (report[0] === 'count') add(report[1])
        else servers.guard(() => ack(report[1]))
      }
      // After any other failure the count or an answer stays missing, so Socket.IO gives the application a timeout.
      const error = (cause: unknown) => (isGone(cause) && !hasCount ? add(0) : servers.reportLoss(cause))
      reports$.pipe(takeUntil(end$)).subscribe({ next, error })
    }
    const askPeers = (): void => {
      const peers = routes.select(selection) ?? servers.live
      missingCounts += peers.length
      for (const peer of peers) follow(this.#askClients$(peer, [selection, data, flags]))
      add(0)
    }
    if (flags.local !== true) servers.whenStarted(askPeers)
    follow(this.#askLocalClients$(selection, data, flags))
  }

  async fetchSockets(selection: Selection, { local, timeout = defaultTimeoutMs }: BroadcastFlags): Promise<unknown[]> {
    if (local === true) return this.#find(selection)
    const remote = this.#gather(selection, (peer) => this.#fetch$(peer, selection, timeout))
    const [own, [error, answers]] = await Promise.all([this.#find(selection), remote])
    if (error !== null) throw error
    return [...own, ...answers]
  }

  #receiveEvent([id, namespace, data, rooms, except = [], flags = {}]: Event): void {
    this.servers.positions.advance(id)
    this.#deliver({ namespace, rooms, except }, data, flags, id)
  }

  #receiveNotice(notice: Notice): void {
    switch (notice[0]) {
      case 'command':
        this.#endAbsentSessions(notice[1], notice[2])
        for (const local of this.namespaces.get(notice[1].namespace)) local.execute(notice[1], notice[2])
        return this.routes.announce() // before the answer to the sync that ends the sender's suspension
      case 'server-event':
        return this.namespaces.get(notice[1]).at(-1)?.nsp._onServerSideEmit(notice[2])
      case 'lost':
        for (const session of this.sessions.select(notice[1])) this.sessions.remove(session)
    }
  }

  /**
   * Recovery does not repeat volatile events. But a client takes any string at the end of an event for its offset, so such a volatile
   * event needs a real one.
   */
  #deliver(selection: Selection, data: Data, flags: BroadcastFlags, id: string): void {
    const isVolatile = flags.volatile !== undefined
    const offset = !isVolatile || typeof data.at(-1) === 'string' ? id : undefined
    if (offset !== undefined) this.sessions.store(selection, id, isVolatile ? null : data, flags.local === true)
    for (const local of this.namespaces.get(selection.namespace)) local.deliver(selection, data, flags, offset)
  }

  /** A client that is away misses the command. It must not return to a room from which it was removed, or without a new one. */
  #endAbsentSessions(selection: Selection, [kind, rooms]: Command): void {
    for (const session of this.sessions.select(selection)) {
      const isAffected = kind === 'disconnect' || rooms.some((room) => session.rooms.has(room) === (kind === 'leave'))
      if (isAffected && session.socket === undefined) this.sessions.remove(session)
    }
  }

  #send(selection: Selection, topic: 'event' | 'notice', message: Event | Notice): boolean {
    const peers = this.routes.select(selection)
    try {
      if (peers === undefined) this.servers.messages.broadcast(topic, asJson(message))
      else if (peers.length > 0) this.servers.messages.send(peers, topic, asJson(message))
      return true
    } catch (cause) {
      this.servers.reportLoss(cause)
      return false
    }
  }

  /** Asks the live servers that may have selected sockets, and waits for all. One that is gone has no answers, and causes no error. */
  async #gather(selection: Selection, ask$: (peer: PeerName) => Observable<unknown[]>) {
    const { servers, routes } = this
    const ask = (peer: PeerName) => firstValueFrom(ask$(peer), { defaultValue: [] })
    const results = await new Promise<PromiseSettledResult<unknown[]>[]>((resolve) =>
      servers.whenStarted(() => resolve(Promise.allSettled((routes.select(selection) ?? servers.live).map(ask)))),
    )
    const answers = results.flatMap((one) => (one.status === 'fulfilled' ? one.value : []))
    const failures = results.flatMap((one) => (one.status === 'rejected' ? [one.reason as Error] : []))
    const errors = failures.filter((error) => !isGone(error))
    const [cause = null] = errors
    const timeout = `timeout reached: only ${results.length - errors.length} responses received out of ${results.length}`
    return [codeOf(cause) === 'TIMEOUT' ? new Error(timeout, { cause }) : cause, answers] as const
  }

  async #find(selection: Selection): Promise<IoSocket[]> {
    return (await Promise.all(this.namespaces.get(selection.namespace).map((local) => local.find(selection)))).flat()
  }

  #askLocalClients$(selection: Selection, data: Data, flags: BroadcastFlags): Observable<Report> {
    return new Observable((subscriber) => {
      let missing = 0
      const report = (next: Report): void => {
        subscriber.next(next)
        if (missing === 0) subscriber.complete()
      }
      const ack = (answer: unknown): void => {
        missing -= 1
        report(['ack', answer])
      }
      for (const local of this.namespaces.get(selection.namespace)) {
        const [clients, cancel] = local.ask(selection, data, flags, ack)
        missing += clients
        subscriber.add(() => missing > 0 && cancel())
      }
      report(['count', missing])
    })
  }
}

/** What Socket.IO needs for a `RemoteSocket`. The session store of express-session is circular. HTTP bounds all of a handshake but `auth`. */
const describe = ({ id, handshake, rooms, data }: IoSocket): unknown =>
  asJson({
    id,
    handshake: { ...handshake, sessionStore: undefined, auth: isSmall(handshake.auth) ? handshake.auth : {} },
    rooms: isSmall([...rooms]) ? [...rooms] : [id],
    data,
  })
