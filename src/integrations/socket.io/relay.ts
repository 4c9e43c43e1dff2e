import type { BroadcastFlags, Room } from 'socket.io-adapter'
import type { Command, Namespaces } from './namespaces.js'
import type { Routes } from './routes.js'
import type { Servers } from './servers.js'
import type { Sessions } from './sessions.js'
import { type Data, type Selection } from './socket-io.js'
import { asJson } from './values.js'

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

/** Carries out the operations without an answer on all servers. On this server they take effect at once, as with the in-memory adapter. */
export class Relay {
  constructor(
    private readonly servers: Servers,
    private readonly routes: Routes,
    private readonly namespaces: Namespaces,
    private readonly sessions: Sessions,
  ) {
    const { messages } = servers
    messages.of$<Event>('event').subscribe(({ value }) => servers.guard(() => this.#receiveEvent(value)))
    messages.of$<Notice>('notice').subscribe(({ value }) => servers.guard(() => this.#receiveNotice(value)))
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

  emitToServers(namespace: string, data: Data): void {
    const everybody = { namespace, rooms: [], except: [] }
    this.servers.whenStarted(() => this.#send(everybody, 'notice', ['server-event', namespace, data]))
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
        return this.namespaces.get(notice[1]).at(-1)?.receiveFromServer(notice[2])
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

  /** Returns `false` if the message cannot travel. */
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
}
