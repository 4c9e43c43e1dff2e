import { Adapter, type BroadcastFlags, type BroadcastOptions, type Room } from 'socket.io-adapter'
import { Acknowledgements } from './acknowledgements.js'
import { reportJsonConversion } from './custom-parser.js'
import {
  type AckCallback,
  type Broadcast,
  type SocketCommand,
  type CountCallback,
  type LocalSockets,
  Namespaces,
  type PendingAcks,
  type Selection,
} from './namespaces.js'
import { Operations } from './operations.js'
import { Recovery } from './recovery.js'
import { RoomRoutes } from './routes.js'
import type { Servers } from './servers.js'
import { type RecoverySession, RecoverySessions } from './sessions.js'
import { interrupt, type IoNamespace, type IoSocket, isHash, type Packet, shorten } from './socket-io.js'
import { Transfers } from './transfers.js'

/**
 * Creates the components shared by all of a Socket.IO server's namespaces. Each component depends only on the ones
 * created before it.
 */
export const createParts = (servers: Servers, routeByRoom: boolean) => {
  const routes = new RoomRoutes(servers, routeByRoom)
  const sessions = new RecoverySessions(servers, routes)
  const namespaces = new Namespaces()
  const recovery = new Recovery(servers, namespaces, sessions, new Transfers(servers, routes, sessions))
  const operations = new Operations(servers, routes, namespaces, sessions)
  const acknowledgements = new Acknowledgements(servers, routes, namespaces)
  return { servers, routes, sessions, namespaces, recovery, operations, acknowledgements }
}

/** The Socket.IO protocol's `PacketType.EVENT`. */
const eventType = 2
/**
 * The maximum length of a client-supplied session id or offset, so that we don't forward junk to every server. Real ids
 * and offsets are much shorter.
 */
const maxIdLength = 64
/**
 * Stands in for a hashed room name that doesn't match any local room. No socket can join it. We can't just omit such a
 * name, because that could leave an empty set of rooms, which selects all sockets.
 */
const emptyRoom = Symbol('empty room') as unknown as Room

/**
 * The adapter for one Socket.IO namespace. Forwards operations to all servers, and uses the in-memory base class for
 * local sockets.
 */
export class GossipAdapter extends Adapter implements LocalSockets {
  declare readonly nsp: IoNamespace
  readonly #name: string
  /** Maps hashed room names back to local rooms. */
  readonly #hashedRooms = new Map<string, Room>()
  /** How long a session survives a disconnect. `undefined` if connection state recovery is off. */
  readonly #lifetimeMs: number | undefined
  /** Connected clients' sessions, by socket id. */
  readonly #sessions = new Map<string, RecoverySession>()

  constructor(
    namespace: IoNamespace,
    private readonly parts: ReturnType<typeof createParts>,
  ) {
    super(namespace)
    this.#name = shorten(namespace.name)
    this.#lifetimeMs = namespace.server._opts.connectionStateRecovery?.maxDisconnectionDuration
    this.#register() // not in `init`, which Socket.IO only calls from 4.8.2 on
  }

  #register(): void {
    const { nsp, parts } = this
    parts.namespaces.add(this.#name, this)
    if (this.#lifetimeMs !== undefined) parts.sessions.isEnabled = true
    this.on('create-room', (room: Room) => {
      const name = shorten(room)
      if (isHash(name)) this.#hashedRooms.set(name, room)
      parts.routes.retain(this.#name, name)
    })
    this.on('delete-room', (room: Room) => {
      this.#hashedRooms.delete(shorten(room))
      parts.routes.release(this.#name, shorten(room))
    })
    // `io.adapter()` replaces an adapter without closing it, and these callbacks stay registered. They therefore check
    // that this is still the namespace's adapter.
    nsp.use((socket, next) => {
      if (nsp.adapter === this) void this.#admit(socket, next)
      else next()
    })
    nsp.prependListener('connect', (socket) => {
      if (nsp.adapter === this) this.#connect(socket)
    })
  }

  override close(): void {
    this.parts.namespaces.remove(this.#name, this)
  }

  override serverCount(): Promise<number> {
    return Promise.resolve(1 + this.parts.servers.live.length)
  }

  // Rooms

  override addAll(id: string, rooms: Set<Room>): Promise<void> | void {
    const session = this.#sessions.get(id)
    if (session !== undefined) for (const room of rooms) this.parts.sessions.join(session, room)
    void super.addAll(id, rooms)
    return this.parts.routes.announced?.then(() => undefined)
  }

  override del(id: string, room: Room): void {
    const session = this.#sessions.get(id)
    if (session !== undefined) this.parts.sessions.leave(session, room)
    void super.del(id, room)
  }

  /**
   * Removes a socket from all rooms. After a recoverable disconnect, `persistSession` has already detached the session.
   * If the socket still has one, it was disconnected on purpose, so the session is dropped too.
   */
  override delAll(id: string): void {
    const session = this.#detach(id)
    if (session !== undefined) this.parts.sessions.remove(session)
    super.delAll(id)
  }

  // Operations on all servers

  override broadcast(packet: Packet, options: BroadcastOptions): void {
    // With recovery on, `socket.emit` also ends up here. If the packet expects an ack, keep it on this server, since
    // only the emitting socket has the callback.
    if (packet.id !== undefined) return super.broadcast(packet, options)
    this.parts.operations.emit(this.#checkedEvent(packet, options))
  }

  override broadcastWithAck(packet: Packet, options: BroadcastOptions, count: CountCallback, ack: AckCallback): void {
    this.parts.acknowledgements.emit(this.#checkedEvent(packet, options), count, ack)
  }

  override fetchSockets(options: BroadcastOptions): Promise<unknown[]> {
    return this.parts.operations.fetchSockets(this.#selectionOf(options), options.flags ?? {})
  }

  /** Implements `allSockets`. Socket.IO doesn't pass on its flags, so we can't honor `local`. */
  override async sockets(rooms: Set<Room>): Promise<Set<string>> {
    const sockets = (await this.fetchSockets({ rooms })) as Pick<IoSocket, 'id'>[]
    return new Set(sockets.map(({ id }) => id))
  }

  override addSockets(options: BroadcastOptions, rooms: Room[]): void {
    this.#command(options, { kind: 'join', rooms })
  }

  override delSockets(options: BroadcastOptions, rooms: Room[]): void {
    this.#command(options, { kind: 'leave', rooms })
  }

  override disconnectSockets(options: BroadcastOptions, close: boolean): void {
    this.#command(options, { kind: 'disconnect', closesConnection: close })
  }

  override serverSideEmit(data: unknown[]): void {
    this.parts.operations.emitToServers(this.#name, data)
  }

  // Operations on the local sockets

  deliver({ selection, data, flags }: Broadcast, offset: string | undefined): void {
    // The base class would encode the packet even if nobody gets it.
    const isHere = (name: Room): boolean => this.rooms.has(this.#roomOf(name))
    if (selection.rooms.length > 0 && !selection.rooms.some(isHere)) return
    const hasOffset = offset !== undefined && this.#lifetimeMs !== undefined
    super.broadcast({ type: eventType, data: hasOffset ? [...data, offset] : data }, this.#optionsOf(selection, flags))
  }

  ask({ selection, data, flags }: Broadcast, ack: AckCallback): PendingAcks {
    const packet: Packet = { type: eventType, data } // the base class adds the id
    let clients = 0
    const noteCount: CountCallback = (count) => {
      clients = count
    }
    super.broadcastWithAck(packet, this.#optionsOf(selection, flags), noteCount, ack)
    return { clients, cancel: () => this.nsp.sockets.forEach(({ acks }) => acks.delete(packet.id as number)) }
  }

  execute(selection: Selection, command: SocketCommand): void {
    const options = this.#optionsOf(selection)
    if (command.kind === 'disconnect') super.disconnectSockets(options, command.closesConnection)
    else if (command.kind === 'join') super.addSockets(options, command.rooms)
    else super.delSockets(options, command.rooms)
  }

  find(selection: Selection): Promise<IoSocket[]> {
    return super.fetchSockets(this.#optionsOf(selection)) as Promise<IoSocket[]>
  }

  // Connections and recovery

  override persistSession({ sid, data }: Pick<RecoverySession, 'sid' | 'data'>): void {
    const session = this.#detach(sid)
    if (session === undefined) return
    session.data = data
    session.expiresMs = this.parts.servers.nowMs + session.lifetimeMs
  }

  /**
   * Restores a session, but doesn't return the missed events. `#connect` sends them later, so that events emitted while
   * middleware is running are included.
   */
  override async restoreSession(pid: string, offset: string) {
    const isPlausible = pid.length <= maxIdLength && offset.length <= maxIdLength
    const session = isPlausible ? await this.parts.recovery.restore({ namespace: this.#name, pid, offset }) : undefined
    // Don't restore the session while the client's previous connection attempt is still in middleware. Both attempts
    // would have the same socket id, so cleaning up the old one would remove the new socket from all rooms.
    if (session === undefined || this.sids.has(session.sid)) return null as never // as the base class does
    return { sid: session.sid, pid, rooms: [...session.rooms], data: session.data, missedPackets: [] }
  }

  /** Delays a connection until the other servers have started routing this client's packets to us. */
  async #admit(socket: IoSocket, next: () => void): Promise<void> {
    const { servers, routes } = this.parts
    servers.oversized.watch(socket)
    const routed = routes.isEnabled ? socket.join(socket.id) : undefined
    await Promise.all([servers.started, routed])
    // We're handing our sessions over, so turn the client away. It keeps its session id and retries on another server.
    if (servers.isLeaving && this.#lifetimeMs !== undefined) interrupt(socket)
    next()
  }

  /** Attaches the socket's session and sends the events the client missed. Runs before the application's listeners. */
  #connect(socket: IoSocket): void {
    const { namespaces, sessions } = this.parts
    namespaces.add(this.#name, this) // the namespace may have been cleaned up while the client was connecting
    if (this.#lifetimeMs === undefined) return
    const session = socket.recovered ? sessions.get(socket.pid) : this.#createSession(socket)
    if (session === undefined || session.transfer !== undefined) return this.#refuse(socket)
    for (const room of session.rooms) if (!socket.rooms.has(room)) sessions.leave(session, room)
    for (const room of socket.rooms) sessions.join(session, room)
    session.socket = socket
    session.version += 1
    session.lifetimeMs = this.#lifetimeMs
    this.#sessions.set(socket.id, session)
    try {
      for (const { id, data } of session.events) {
        if (data !== 'volatile') socket.packet({ type: eventType, data: [...data, id] })
      }
    } catch {
      this.#refuse(socket) // the original `emit` already threw this error
    }
  }

  /**
   * Creates a session that starts at the client's old offset (the id of the last event it received). The client keeps
   * that offset until it receives another event. If it reconnects before then, the new session has to recognize the old
   * offset, or recovery would fail.
   */
  #createSession({ pid, id, handshake }: IoSocket): RecoverySession {
    const { offset } = handshake.auth
    const session = this.parts.sessions.add({ pid, sid: id, namespace: this.#name })
    if (typeof offset === 'string' && offset.length <= maxIdLength) session.offset = offset
    return session
  }

  /**
   * Rejects a socket whose session ended or moved while middleware was running. The socket must not receive events,
   * because they would advance the client's offset past the missed events that we haven't sent. The disconnect is
   * deferred so the application can add its listeners first.
   */
  #refuse(socket: IoSocket): void {
    this.delAll(socket.id)
    socket.join = () => undefined
    queueMicrotask(() => this.parts.servers.guard(() => interrupt(socket)))
  }

  #checkedEvent({ data }: Packet, options: BroadcastOptions): Broadcast {
    const flags = options.flags ?? {}
    if (this.nsp.server._opts.parser !== undefined && flags.local !== true)
      reportJsonConversion(this.parts.servers.gossipNamespace, data)
    return { selection: this.#selectionOf(options), data, flags }
  }

  #detach(id: string): RecoverySession | undefined {
    const session = this.#sessions.get(id)
    this.#sessions.delete(id)
    if (session !== undefined) session.socket = undefined
    return session
  }

  #command(options: BroadcastOptions, command: SocketCommand): void {
    this.parts.operations.command(this.#selectionOf(options), command, options.flags ?? {})
  }

  #selectionOf({ rooms, except }: BroadcastOptions): Selection {
    return { namespace: this.#name, rooms: [...rooms].map(shorten), except: [...(except ?? [])].map(shorten) }
  }

  #optionsOf({ rooms, except }: Selection, flags: BroadcastFlags = {}): BroadcastOptions {
    const expand = (name: string): Room => this.#roomOf(name)
    return { rooms: new Set(rooms.map(expand)), except: new Set(except.map(expand)), flags }
  }

  /** The reverse of `shorten`. */
  #roomOf(name: string): Room {
    if (!isHash(name)) return name
    return this.#hashedRooms.has(name) ? (this.#hashedRooms.get(name) as Room) : emptyRoom
  }
}
