import { catchError, EMPTY, from, map, merge, type Observable, Subject, takeUntil, tap } from 'rxjs'
import type { Room } from 'socket.io-adapter'
import { BoundedMap } from '../../lib/pure/bounded-map.js'
import { paced } from '../../lib/pure/operators.js'
import type { PeerName } from '../../gossip/index.js'
import type { Gap } from '../../features/messages/index.js'
import type { Selection } from './namespaces.js'
import type { RoomRoutes } from './routes.js'
import type { Servers } from './servers.js'
import { type EventData, interrupt, type IoSocket, shorten } from './socket-io.js'

/** An event that a client may have missed. Shared between a server's sessions. */
export interface BufferedEvent {
  /** Sent as the event's last argument. The client passes it back as its offset when it reconnects. */
  readonly id: string
  /** Volatile events aren't replayed, so only their ids are kept. */
  readonly data: EventData | 'volatile'
  readonly bufferedMs: number
}

/**
 * The recovery state of one client in one namespace. A session outlives the client's connections, and is stored on one
 * server at a time.
 */
export interface RecoverySession {
  /** The private id, which only the client knows. */
  readonly pid: string
  /** The public id, used as the socket id. */
  readonly sid: string
  /** The namespace's name, passed through `shorten`. */
  readonly namespace: string
  readonly rooms: Set<Room>
  data?: unknown
  /** All of the client's events since the event whose id is `offset`, in delivery order. */
  events: BufferedEvent[]
  offset?: string | undefined
  /** `undefined` while the client is disconnected. */
  socket?: IoSocket | undefined
  /** Incremented when the client is about to recover on this server, when it connects, and when its rooms change. */
  version: number
  /** Socket.IO's `maxDisconnectionDuration`. */
  lifetimeMs: number
  /** Applies only while the client is disconnected. */
  expiresMs: number
  /** Set while the session is being transferred here. Resolves when the transfer succeeds or fails. */
  transfer?: Promise<unknown> | undefined
}

const sweepIntervalMs = 5000
const everyRoom = Symbol('every room')

/**
 * The sessions on this server. Each one collects the events for its rooms, whether its client is connected or not.
 *
 * If a session misses an event, we must drop it, or its client would recover without that event.
 */
export class RecoverySessions {
  readonly #byPid = new Map<string, RecoverySession>()
  /** Sessions by shortened namespace name, then by shortened room name. */
  readonly #index = new Map<string, Map<Room | typeof everyRoom, Set<RecoverySession>>>()
  /** Whether the application has turned on connection state recovery. */
  isEnabled = false
  readonly #added = new Subject<void>()

  constructor(
    private readonly servers: Servers,
    private readonly routes: RoomRoutes,
  ) {
    // Dropping a session disconnects its client, so keep the sessions of connected clients unless we're certain that
    // events were lost. Every crash counts as a possible loss, and would otherwise disconnect the clients of all the
    // surviving servers.
    losses$(servers, routes.isEnabled).subscribe((loss) => {
      for (const session of this.all) if (loss === 'certain' || session.socket === undefined) this.remove(session)
    })
    const pace = { delayMs: sweepIntervalMs, pauseMs: () => sweepIntervalMs, hasWork: () => this.#byPid.size > 0 }
    const sweeps$ = this.#added.pipe(paced(pace, servers.gossipNamespace.scheduler), takeUntil(servers.closed$))
    sweeps$.subscribe(() => this.#removeExpired())
  }

  get all(): RecoverySession[] {
    return [...this.#byPid.values()]
  }

  get(pid: string): RecoverySession | undefined {
    return this.#byPid.get(pid)
  }

  /** Adds an empty session with no expiry yet. */
  add({ pid, sid, namespace }: Pick<RecoverySession, 'pid' | 'sid' | 'namespace'>, rooms: readonly Room[] = []) {
    const session: RecoverySession = {
      pid,
      sid,
      namespace,
      rooms: new Set(),
      events: [],
      version: 0,
      lifetimeMs: Infinity,
      expiresMs: Infinity,
    }
    this.#byPid.set(pid, session)
    this.#addToIndex(session, everyRoom)
    for (const room of rooms) this.join(session, room)
    this.#added.next()
    return session
  }

  has(session: RecoverySession): boolean {
    return this.#byPid.get(session.pid) === session
  }

  /** Drops every session. Used when we've missed an event and can't tell which sessions needed it. */
  removeAll(): void {
    for (const session of this.all) this.remove(session)
  }

  /** Drops a session. If its client is connected, forces a reconnect so the client finds out. */
  remove(session: RecoverySession): void {
    if (!this.has(session)) return
    this.#byPid.delete(session.pid)
    for (const room of session.rooms) this.#removeFromIndex(session, shorten(room))
    this.#removeFromIndex(session, everyRoom)
    this.disconnect(session)
  }

  disconnect({ socket }: RecoverySession): void {
    if (socket !== undefined) this.servers.guard(() => interrupt(socket))
  }

  join(session: RecoverySession, room: Room): void {
    if (session.rooms.has(room) || !this.has(session)) return
    session.rooms.add(room)
    session.version += 1
    this.#addToIndex(session, shorten(room))
  }

  leave(session: RecoverySession, room: Room): void {
    if (!this.has(session) || !session.rooms.has(room)) return
    session.rooms.delete(room)
    session.version += 1
    this.#removeFromIndex(session, shorten(room))
  }

  /** The sessions that get an event for this selection, whether their clients are connected or not. */
  select({ namespace, rooms, except }: Selection): RecoverySession[] {
    const index = this.#index.get(namespace)
    if (index === undefined) return []
    const inRooms =
      rooms.length <= 1
        ? index.get(rooms.length === 0 ? everyRoom : (rooms[0] as Room))
        : new Set(rooms.flatMap((room) => [...(index.get(room) ?? [])]))
    return [...(inRooms ?? [])].filter((session) => !except.some((room) => index.get(room)?.has(session)))
  }

  /**
   * @param isLocal Whether the event is for this server only. Local events skip sessions that are still being
   * transferred here.
   */
  buffer(selection: Selection, id: string, data: BufferedEvent['data'], isLocal: boolean): void {
    if (this.#byPid.size === 0) return
    const event = { id, data, bufferedMs: this.servers.nowMs }
    for (const { events, transfer } of this.select(selection))
      if (!isLocal || transfer === undefined) events.push(event)
  }

  /** Drops the events up to a reconnecting client's offset. Returns `false` if the offset isn't in the session. */
  trimToOffset(session: RecoverySession, offset: string): boolean {
    dropEvents(session, session.events.findLastIndex(({ id }) => id === offset) + 1)
    return session.offset === offset
  }

  #removeExpired(): void {
    const { nowMs } = this.servers
    for (const session of this.#byPid.values()) {
      if (session.socket !== undefined) {
        const recent = session.events.findIndex(({ bufferedMs }) => bufferedMs + session.lifetimeMs > nowMs)
        dropEvents(session, recent === -1 ? session.events.length : recent)
      } else if (session.expiresMs <= nowMs) this.remove(session)
    }
  }

  #addToIndex(session: RecoverySession, room: Room | typeof everyRoom): void {
    const index = this.#index.getOrInsertComputed(session.namespace, () => new Map())
    index.getOrInsertComputed(room, () => new Set()).add(session)
    if (room !== everyRoom) this.routes.retain(session.namespace, room)
  }

  #removeFromIndex(session: RecoverySession, room: Room | typeof everyRoom): void {
    const index = this.#index.get(session.namespace)
    index?.get(room)?.delete(session)
    if (index?.get(room)?.size === 0) index.delete(room)
    if (index?.size === 0) this.#index.delete(session.namespace)
    if (room !== everyRoom) this.routes.release(session.namespace, room)
  }
}

/**
 * Drops a session's oldest events, but remembers the last dropped id as the session's offset. In a quiet room, that may
 * still be the last event the client received, and we have to recognize its id for the client to recover.
 */
const dropEvents = (session: RecoverySession, count: number): void => {
  session.offset = session.events.splice(0, count).at(-1)?.id ?? session.offset
}

/** Whether this server has missed events. A loss is only `possible` if the other server may simply have crashed. */
type Loss = 'certain' | 'possible'

/**
 * Emits when we have missed events, or may have. `messages` counts missed broadcasts exactly, but can't count packets
 * that `routeByRoom` never addressed to us. A peer stops sending us those once it has considered us failed for a long
 * time. With routing on, we therefore treat the loss as certain when the same process returns after a long failure.
 */
const losses$ = ({ messages, gossip, tracker, closed$ }: Servers, isRouted: boolean): Observable<Loss> => {
  /** The generation of each peer that stayed failed long enough for `messages` to report a gap. */
  const longFailed = new BoundedMap<PeerName, number>(1000)
  const noteLongFailure = ({ peer, count }: Gap): void => {
    const member = peer === undefined ? undefined : gossip.peers.get(peer)
    if (member?.status === 'failed' && count === undefined) longFailed.set(member.name, member.generation)
  }
  const lossOf = ({ peer, count }: Gap): Loss => {
    if (peer === undefined || count !== undefined) return 'certain'
    const member = gossip.peers.get(peer)
    const hasReturned = member?.status === 'alive' && longFailed.get(peer) === member.generation
    return isRouted && hasReturned ? 'certain' : 'possible'
  }
  const gaps$ = messages.gaps$.pipe(tap(noteLongFailure), map(lossOf))
  // Joining also counts as a loss. A client that connected before the node joined has missed the other servers' events,
  // and `messages` doesn't report a gap for that period.
  const joined$ = from(messages.ready()).pipe(catchError(() => EMPTY))
  const others$ = merge(tracker.losses$, joined$).pipe(map((): Loss => 'certain'))
  return merge(gaps$, others$).pipe(takeUntil(closed$))
}
