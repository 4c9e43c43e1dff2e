import {
  catchError,
  EMPTY,
  firstValueFrom,
  merge,
  mergeAll,
  mergeMap,
  Observable,
  of,
  takeUntil,
  tap,
  timer,
  toArray,
} from 'rxjs'
import type { BroadcastFlags, Room } from 'socket.io-adapter'
import type { PeerName } from '../../index.js'
import { messageOf } from '../../lib/show.js'
import type { Routes } from './routes.js'
import { codeOf, isGone, type Servers } from './servers.js'
import type { Sessions } from './sessions.js'
import type { IoSocket, Selection } from './socket-io.js'

type Data = readonly unknown[]

/** What `socketsJoin`, `socketsLeave` and `disconnectSockets` do to the selected sockets. */
export type Command = readonly ['join' | 'leave', rooms: Room[]] | readonly ['disconnect', closesConnection: boolean]

/** An event that asks for acknowledgements yields the number of its receivers on a server, and then their answers. */
export type Report = readonly ['count', clients: number] | readonly ['ack', answer: unknown]

/** The sockets of one namespace on this server. */
export interface LocalSockets {
  deliver(selection: Selection, data: Data, flags: BroadcastFlags, offset: string | undefined): void
  /** Returns the number of receivers, and a function that ends the wait for their answers. */
  ask(selection: Selection, data: Data, flags: BroadcastFlags, ack: (answer: unknown) => void): [number, () => void]
  execute(selection: Selection, command: Command): void
  find(selection: Selection): Promise<IoSocket[]>
  receiveFromServer(data: Data): void
}

/** Nearly all messages are events. They are flat, because writing and parsing JSON is the largest cost of the adapter. */
type Message =
  | readonly [
      'event',
      id: string,
      namespace: string,
      Data,
      rooms: readonly Room[],
      except?: readonly Room[],
      flags?: BroadcastFlags,
    ]
  | readonly ['command', Selection, Command]
  | readonly ['server-event', namespace: string, Data]
  /** The sender could not encode an event. */
  | readonly ['lost', Selection]

interface Gathered {
  readonly answers: unknown[]
  readonly error: Error | null
}

/** As in the other adapters of Socket.IO. */
const defaultTimeoutMs = 5000

/**
 * Carries out the operations of Socket.IO on all servers, for all namespaces. On this server they take effect at once, as with the
 * in-memory adapter.
 *
 * Clients choose the names and the number of dynamic namespaces, so the servers do not announce them. A server also answers for a
 * namespace that it does not have.
 */
export class Relay {
  /** A name has two entries if `cleanupEmptyChildNamespaces` has removed a namespace while a client was connecting to it. */
  readonly #namespaces = new Map<string, readonly LocalSockets[]>()
  readonly #fetch: (peer: PeerName, selection: Selection, timeoutMs: number) => Observable<unknown[]>
  readonly #askServer: (peer: PeerName, question: [string, Data], timeoutMs: number) => Observable<unknown[]>
  readonly #askClients: (peer: PeerName, question: [Selection, Data, BroadcastFlags]) => Observable<Report>

  constructor(
    private readonly servers: Servers,
    private readonly routes: Routes,
    private readonly sessions: Sessions,
  ) {
    const { messages, topic } = servers
    messages.of$<Message>(topic).subscribe(({ peer, value }) => servers.guard(() => this.#receive(peer, value)))
    messages.gaps$.subscribe(({ peer }) => {
      if (servers.all.includes(peer)) for (const session of sessions.all) sessions.remove(session)
    })
    this.#fetch = servers.defineRequest('fetch', async (selection: Selection) =>
      (await this.#find(selection)).map(describe),
    )
    this.#askServer = servers.defineRequest('ask-server', ([namespace, data]: [string, Data]) => {
      const local = this.#local(namespace).at(-1)
      if (local === undefined) return []
      return new Promise<unknown[]>((resolve) =>
        local.receiveFromServer([...data, (answer: unknown) => resolve([answer])]),
      )
    })
    this.#askClients = servers.defineStream(
      'ask-clients',
      ([selection, data, flags]: [Selection, Data, BroadcastFlags]) => this.#askLocalClients$(selection, data, flags),
    )
  }

  get isEmpty(): boolean {
    return this.#namespaces.size === 0
  }

  add(namespace: string, local: LocalSockets): void {
    if (!this.#local(namespace).includes(local)) this.#namespaces.set(namespace, [...this.#local(namespace), local])
  }

  remove(namespace: string, local: LocalSockets): void {
    const others = this.#local(namespace).filter((other) => other !== local)
    if (others.length > 0) this.#namespaces.set(namespace, others)
    else this.#namespaces.delete(namespace)
  }

  emit(selection: Selection, data: Data, flags: BroadcastFlags): void {
    const { namespace, rooms, except } = selection
    const isLocal = flags.local === true
    const id = this.servers.nextId(isLocal)
    const isPlain = except.length === 0 && flags.volatile === undefined && flags.compress === undefined
    const message: Message = isPlain
      ? ['event', id, namespace, data, rooms]
      : ['event', id, namespace, data, rooms, except, flags]
    this.servers.whenStarted(() => {
      const peers = isLocal ? [] : this.routes.select(this.servers.all, selection)
      if (!this.#send(peers, message) && flags.volatile === undefined) this.#send(peers, ['lost', selection])
    })
    this.#deliver(selection, data, flags, id)
  }

  /** Sends an event that asks for acknowledgements. Emits one count, when all servers have told theirs. */
  askClients$(selection: Selection, data: Data, flags: BroadcastFlags): Observable<Report> {
    const ask = (peer: PeerName): Observable<Report> => {
      let hasCount = false
      return this.#askClients(peer, [selection, data, flags]).pipe(
        tap(() => (hasCount = true)),
        catchError((cause: unknown) =>
          isGone(cause) && !hasCount ? of<Report>(['count', 0]) : this.#reportLoss(cause),
        ),
      )
    }
    const peers$ = flags.local === true ? of([]) : this.#peers$(selection)
    const remote$ = peers$.pipe(mergeMap((peers) => withOneCount(peers.map(ask))))
    const local$ = this.#askLocalClients$(selection, data, flags).pipe(
      catchError((cause: unknown) => this.#reportLoss(cause)),
    )
    // A short timeout must not take the event out of the queue. Socket.IO ignores late answers.
    const end$ = timer(Math.max(flags.timeout ?? 0, defaultTimeoutMs), this.servers.keys.scheduler)
    return withOneCount([remote$, local$]).pipe(takeUntil(end$))
  }

  command(selection: Selection, command: Command, flags: BroadcastFlags): void {
    if (flags.local !== true) {
      this.servers.whenStarted(() => {
        this.#send(this.routes.select(this.servers.all, selection), ['command', selection, command])
        if (command[0] === 'join') this.routes.suspend()
      })
      this.#endAbsentSessions(selection, command)
    }
    for (const local of this.#local(selection.namespace)) local.execute(selection, command)
  }

  async fetchSockets(selection: Selection, { local, timeout = defaultTimeoutMs }: BroadcastFlags): Promise<unknown[]> {
    if (local === true) return this.#find(selection)
    const remote = this.#gather(selection, (peer) => this.#fetch(peer, selection, timeout))
    const [own, { answers, error }] = await Promise.all([this.#find(selection), remote])
    if (error !== null) throw error
    return [...own, ...answers]
  }

  emitToServers(namespace: string, data: Data): void {
    this.servers.whenStarted(() => this.#send(this.servers.all, ['server-event', namespace, data]))
  }

  askServers(namespace: string, data: Data): Promise<Gathered> {
    const everybody = { namespace, rooms: [], except: [] }
    return this.#gather(everybody, (peer) => this.#askServer(peer, [namespace, data], defaultTimeoutMs))
  }

  #local(namespace: string): readonly LocalSockets[] {
    return this.#namespaces.get(namespace) ?? []
  }

  /** Emits once: the live servers that may have selected sockets. */
  #peers$(selection: Selection): Observable<readonly PeerName[]> {
    return new Observable((subscriber) =>
      this.servers.whenStarted(() => {
        subscriber.next(this.routes.select(this.servers.live, selection))
        subscriber.complete()
      }),
    )
  }

  /** Waits for all servers. One that is gone has no answers, and causes no error. */
  async #gather(selection: Selection, ask: (peer: PeerName) => Observable<unknown[]>): Promise<Gathered> {
    const errors: Error[] = []
    const orNothing = catchError<unknown[], Observable<unknown[]>>((error: Error) => {
      if (!isGone(error)) errors.push(error)
      return of([])
    })
    const answers = await firstValueFrom(
      this.#peers$(selection).pipe(
        mergeAll(),
        mergeMap((peer) => ask(peer).pipe(orNothing)),
        toArray(),
      ),
    )
    const [cause = null] = errors
    const timeout = `timeout reached: only ${answers.length - errors.length} responses received out of ${answers.length}`
    return { answers: answers.flat(), error: codeOf(cause) === 'TIMEOUT' ? new Error(timeout, { cause }) : cause }
  }

  async #find(selection: Selection): Promise<IoSocket[]> {
    return (await Promise.all(this.#local(selection.namespace).map((local) => local.find(selection)))).flat()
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
      for (const local of this.#local(selection.namespace)) {
        const [clients, cancel] = local.ask(selection, data, flags, ack)
        missing += clients
        subscriber.add(() => missing > 0 && cancel())
      }
      report(['count', missing])
    })
  }

  #receive(peer: PeerName, message: Message): void {
    switch (message[0]) {
      case 'event': {
        const [, id, namespace, data, rooms, except = [], flags = {}] = message
        this.servers.received(peer, id)
        return this.#deliver({ namespace, rooms, except }, data, flags, id)
      }
      case 'command':
        this.#endAbsentSessions(message[1], message[2])
        for (const local of this.#local(message[1].namespace)) local.execute(message[1], message[2])
        return
      case 'server-event':
        return this.#local(message[1]).at(-1)?.receiveFromServer(message[2])
      case 'lost':
        for (const session of this.sessions.select(message[1])) this.sessions.remove(session)
    }
  }

  /** Recovery leaves out volatile events, as with the in-memory adapter. */
  #deliver(selection: Selection, data: Data, flags: BroadcastFlags, id: string): void {
    const offset = flags.volatile === undefined ? id : undefined
    if (offset !== undefined) this.sessions.store(selection, id, data, flags.local === true)
    for (const local of this.#local(selection.namespace)) local.deliver(selection, data, flags, offset)
  }

  /** A client that is away misses the command. It must not return to a room from which it was removed, or without a new one. */
  #endAbsentSessions(selection: Selection, [kind, rooms]: Command): void {
    for (const session of this.sessions.select(selection)) {
      const isAffected = kind === 'disconnect' || rooms.some((room) => session.rooms.has(room) === (kind === 'leave'))
      if (isAffected && session.socket === undefined) this.sessions.remove(session)
    }
  }

  /** Returns `false` if the message is too long or is no JSON. Socket.IO has no way to tell the caller. */
  #send(peers: readonly PeerName[], message: Message): boolean {
    try {
      if (peers.length > 0) this.servers.messages.send(peers, this.servers.topic, message)
      return true
    } catch (cause) {
      this.#reportLoss(cause)
      return false
    }
  }

  #reportLoss(cause: unknown): Observable<never> {
    const message = `a Socket.IO packet was lost: ${messageOf(cause)}`
    this.servers.keys.report({ kind: 'messages-lost', count: 1, message })
    return EMPTY
  }
}

/** What Socket.IO needs for a `RemoteSocket`. The session store of express-session is circular. */
const describe = ({ id, handshake, rooms, data }: IoSocket) => ({
  id,
  handshake: { ...handshake, sessionStore: undefined },
  rooms: [...rooms],
  data,
})

/** Merges reports. Each source has one count, and the result has their sum. */
const withOneCount = (sources: readonly Observable<Report>[]): Observable<Report> => {
  const counts: number[] = []
  const total = (): Observable<Report> =>
    counts.length === sources.length ? of(['count', counts.reduce((a, b) => a + b, 0)]) : EMPTY
  return merge(
    total(),
    ...sources.map((reports$) =>
      reports$.pipe(
        mergeMap((report) => {
          if (report[0] === 'ack') return of(report)
          counts.push(report[1])
          return total()
        }),
      ),
    ),
  )
}
