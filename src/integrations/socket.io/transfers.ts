import { Subject, timeout } from 'rxjs'
import type { Room } from 'socket.io-adapter'
import type { PeerName } from '../../gossip/index.js'
import { messageOf } from '../../lib/show.js'
import { isAfter, isBehind, type VersionVector } from './positions.js'
import type { RoomRoutes } from './routes.js'
import { type ServerRpc, isGone, maxSyncWaitMs, type Servers } from './servers.js'
import type { RecoverySession, RecoverySessions, BufferedEvent } from './sessions.js'
import { asJson, isSmallEnough } from './socket-io.js'

/** Describes a session that another server may take. It's only transferred if its `version` is still the same. */
export type SessionOffer = Pick<RecoverySession, 'pid' | 'sid' | 'namespace' | 'version'> & {
  readonly rooms: readonly Room[]
}

/**
 * Whether a session's room list is small enough to transfer. Clients may control the names and number of their rooms.
 */
export const canMove = ({ rooms }: RecoverySession): boolean => isSmallEnough([...rooms])

export const offerOf = ({ pid, sid, namespace, version, rooms }: RecoverySession): SessionOffer => {
  return { pid, sid, namespace, version, rooms: [...rooms] }
}

/** The session fields that are transferred unchanged. */
type SessionFields = Pick<RecoverySession, 'pid' | 'data' | 'offset' | 'lifetimeMs'>

/** A chunk streamed in step 2 (see `Transfers`). Each event is sent once, and sessions refer to it by index. */
type TransferChunk =
  | { readonly kind: 'positions'; readonly vector: VersionVector }
  | ({ readonly kind: 'event' } & Pick<BufferedEvent, 'id' | 'data'>)
  | ({ readonly kind: 'session'; readonly remainingMs: number; readonly events: readonly number[] } & SessionFields)

/** Must exceed the longest possible sync, including the wait for a silent server. */
export const transferTimeoutMs = maxSyncWaitMs + 15_000

/**
 * Moves sessions from one server to another.
 *
 * During a transfer, events keep arriving at both servers, and either server may be ahead. Each server's positions (a
 * version vector) show where to join the two lists of events:
 *
 * 1. The new server adds an empty session with the same rooms. This session collects all events from then on.
 * 2. The old server syncs to catch up with the new server, then sends its positions, the session and its events.
 * 3. The new server syncs to catch up in turn, then drops the events it collected up to the old server's positions.
 */
export class Transfers {
  readonly #take$: ServerRpc<readonly SessionOffer[], TransferChunk>
  readonly #sent = new Subject<void>()
  /** Emits when this server has sent sessions to another one. */
  readonly sent$ = this.#sent.asObservable()

  constructor(
    private readonly servers: Servers,
    private readonly routes: RoomRoutes,
    private readonly sessions: RecoverySessions,
  ) {
    this.#take$ = servers.defineStream('take', (offers) => this.#send(offers))
  }

  /** Takes sessions from another server, unless they have gone elsewhere. Resolves to `false` if a server is missing. */
  async take(peer: PeerName, offers: readonly SessionOffer[]): Promise<boolean> {
    const { servers, sessions } = this
    await servers.started
    if (servers.isLeaving) return false
    // A session may already be on its way here. In case that transfer fails, retry the session afterwards, without
    // delaying the other sessions.
    const moves = offers.flatMap(
      (offer) => sessions.get(offer.pid)?.transfer?.then(() => this.take(peer, [offer])) ?? [],
    )
    const newOffers = offers.filter(({ pid }) => sessions.get(pid) === undefined)
    if (newOffers.length > 0) moves.push(this.#beginTransfer(peer, newOffers))
    return (await Promise.all(moves)).every(Boolean)
  }

  /** Runs step 1 on the new server: adds the empty sessions and starts the transfer. */
  #beginTransfer(peer: PeerName, offers: readonly SessionOffer[]): Promise<boolean> {
    const arriving = offers.map((offer) => this.sessions.add(offer, offer.rooms))
    const transfer = this.#receive(peer, offers).then((received) => {
      for (const session of arriving) this.#finishTransfer(session, received)
      return received !== 'incomplete'
    })
    for (const session of arriving) session.transfer = transfer
    return transfer
  }

  /** Joins the transferred events with the events collected here. Removes the session if it didn't arrive. */
  #finishTransfer(session: RecoverySession, received: TransferReader | 'incomplete'): void {
    session.transfer = undefined
    const contents = received === 'incomplete' ? undefined : received.sessions.get(session.pid)
    if (received === 'incomplete' || contents === undefined) return this.sessions.remove(session)
    const later = session.events.filter(({ id }) => isAfter(id, received.end ?? {}))
    Object.assign(session, contents, { events: contents.events.concat(later) })
  }

  /**
   * Runs steps 2 and 3 on the new server. A third server may exit during the transfer, after its last events reached
   * only one of the two servers. Syncing can't deliver those events anymore, so we also compare positions to check that
   * each server really caught up with the other.
   */
  async #receive(peer: PeerName, offers: readonly SessionOffer[]): Promise<TransferReader | 'incomplete'> {
    const { servers, routes } = this
    if (routes.isEnabled && !(await servers.syncWithAll())) return 'incomplete' // announces the rooms
    const start = servers.positions.vector
    const received = new TransferReader()
    await this.#take$(peer, offers)
      .pipe(timeout({ each: transferTimeoutMs, scheduler: servers.gossipNamespace.scheduler }))
      .forEach((chunk) => received.read(chunk, servers.nowMs))
      .catch((cause: unknown) => {
        const message = `could not move a Socket.IO session from ${peer} to this server: ${messageOf(cause)}`
        if (!isGone(cause)) return servers.gossipNamespace.report({ kind: 'messages-missed', peer, message })
        received.end ??= {} // the old server may have handed the sessions to a third one
      })
    const { end } = received
    if (end === undefined || !(await servers.syncWithAll())) return 'incomplete'
    return isBehind(end, start) || isBehind(servers.positions.vector, end) ? 'incomplete' : received
  }

  /**
   * Runs step 2 on the old server. If a value can't be encoded, its session is lost and the stream fails; the remaining
   * sessions stay here.
   */
  async *#send(offers: readonly SessionOffer[]): AsyncGenerator<TransferChunk> {
    const { servers, sessions } = this
    for (const session of this.#offered(offers)) sessions.disconnect(session)
    if (!(await servers.syncWithAll())) return
    // Copy the events now, so that they match the positions we're about to send. More may arrive while the stream waits
    // for its reader. The new server collects those itself, so sending them too would duplicate them.
    const copies = this.#offered(offers).map((session) => ({ ...session, session, events: [...session.events] }))
    yield { kind: 'positions', vector: servers.positions.vector }
    const indexes = new Map<string, number>()
    for (const { session, version, pid, events, data, offset, lifetimeMs, expiresMs } of copies) {
      if (!sessions.has(session) || session.version !== version || session.socket !== undefined) continue
      sessions.remove(session)
      for (const event of events) {
        if (indexes.has(event.id)) continue
        indexes.set(event.id, indexes.size)
        yield { kind: 'event', id: event.id, data: asJson(event.data) as BufferedEvent['data'] }
      }
      const own = events.map(({ id }) => indexes.get(id) as number)
      const remainingMs = expiresMs - servers.nowMs
      yield { kind: 'session', pid, data: asJson(data), offset, lifetimeMs, remainingMs, events: own }
    }
    this.#sent.next()
  }

  /** Returns the offered sessions that are still here and unchanged. */
  #offered(offers: readonly SessionOffer[]): RecoverySession[] {
    return offers.flatMap(({ pid, version }) => {
      const session = this.sessions.get(pid)
      return session?.version === version && session.transfer === undefined ? [session] : []
    })
  }
}

/** Collects the chunks of step 2 on the new server. */
class TransferReader {
  /** The old server's positions, or `undefined` until they arrive. */
  end: VersionVector | undefined
  /** Sessions by private id. */
  readonly sessions = new Map<string, SessionFields & Pick<RecoverySession, 'expiresMs' | 'events'>>()
  readonly #events: BufferedEvent[] = []

  read(chunk: TransferChunk, nowMs: number): void {
    if (chunk.kind === 'positions') this.end = chunk.vector
    else if (chunk.kind === 'event') this.#events.push({ id: chunk.id, data: chunk.data, bufferedMs: nowMs })
    else {
      const { pid, data, offset, lifetimeMs, remainingMs } = chunk
      const events = chunk.events.map((index) => this.#events[index] as BufferedEvent)
      this.sessions.set(pid, { pid, data, offset, lifetimeMs, expiresMs: nowMs + remainingMs, events })
    }
  }
}
