import type { BroadcastFlags, Room } from 'socket.io-adapter'
import type { PeerName } from '../../index.js'
import type { Command, Namespaces } from './namespaces.js'
import type { Routes } from './routes.js'
import type { Servers } from './servers.js'
import type { Sessions } from './sessions.js'
import type { Data, Selection } from './socket-io.js'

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
  readonly #noticeTopic: string

  constructor(
    private readonly servers: Servers,
    private readonly routes: Routes,
    private readonly namespaces: Namespaces,
    private readonly sessions: Sessions,
  ) {
    const { messages, topic } = servers
    this.#noticeTopic = `${topic}/notice`
    messages.of$<Event>(topic).subscribe(({ peer, value }) => servers.guard(() => this.#receiveEvent(peer, value)))
    messages.of$<Notice>(this.#noticeTopic).subscribe(({ value }) => servers.guard(() => this.#receiveNotice(value)))
  }

  emit(selection: Selection, data: Data, flags: BroadcastFlags): void {
    const { namespace, rooms, except } = selection
    const isLocal = flags.local === true
    const id = this.servers.nextId(isLocal)
    const isPlain = except.length === 0 && flags.volatile === undefined && flags.compress === undefined
    const event: Event = isPlain ? [id, namespace, data, rooms] : [id, namespace, data, rooms, except, flags]
    this.servers.whenStarted(() => {
      const peers = isLocal ? [] : this.routes.select(this.servers.all, selection)
      if (!this.#send(peers, this.servers.topic, event) && flags.volatile === undefined)
        this.#notify(peers, ['lost', selection])
    })
    this.#deliver(selection, data, flags, id)
  }

  command(selection: Selection, command: Command, flags: BroadcastFlags): void {
    if (flags.local !== true) {
      this.servers.whenStarted(() => {
        this.#notify(this.routes.select(this.servers.all, selection), ['command', selection, command])
        if (command[0] === 'join') this.routes.suspend()
      })
      this.#endAbsentSessions(selection, command)
    }
    for (const local of this.namespaces.get(selection.namespace)) local.execute(selection, command)
  }

  emitToServers(namespace: string, data: Data): void {
    this.servers.whenStarted(() => this.#notify(this.servers.all, ['server-event', namespace, data]))
  }

  #receiveEvent(peer: PeerName, [id, namespace, data, rooms, except = [], flags = {}]: Event): void {
    this.servers.received(peer, id)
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

  #notify(peers: readonly PeerName[], notice: Notice): void {
    this.#send(peers, this.#noticeTopic, notice)
  }

  /** Returns `false` if the message cannot travel. */
  #send(peers: readonly PeerName[], topic: string, message: Event | Notice): boolean {
    try {
      if (peers.length > 0) this.servers.messages.send(peers, topic, message)
      return true
    } catch (cause) {
      this.servers.reportLoss(cause)
      return false
    }
  }
}
