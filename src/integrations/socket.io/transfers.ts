import { Subject, timeout } from 'rxjs'
import type { Room } from 'socket.io-adapter'
import type { PeerName } from '../../index.js'
import { messageOf } from '../../lib/show.js'
import { isAfter, isBehind, type Vector } from './positions.js'
import type { Routes } from './routes.js'
import { type Call, isGone, maxSyncWaitMs, type Servers } from './servers.js'
import type { Session, Sessions, StoredEvent } from './sessions.js'
import { asJson, isSmall } from './socket-io.js'

/** A session that another server may take, unless its version changes before. */
export type Offer = Pick<Session, 'pid' | 'sid' | 'namespace' | 'version'> & { readonly rooms: readonly Room[] }

/** Clients may choose the names and the number of their rooms. */
export const canMove = ({ rooms }: Session): boolean => isSmall([...rooms])

export const offerOf = ({ pid, sid, namespace, version, rooms }: Session): Offer => {
  return { pid, sid, namespace, version, rooms: [...rooms] }
}

/** The stream of step 2. An event travels once, however many sessions have it, and they refer to it by its index. */
type Part =
  | { readonly kind: 'positions'; readonly vector: Vector }
  | ({ readonly kind: 'event' } & Pick<StoredEvent, 'id' | 'data'>)
  | ({ readonly kind: 'session'; readonly remainingMs: number; readonly events: readonly number[] } & Pick<
      Session,
      'pid' | 'data' | 'offset' | 'lifetimeMs'
    >)

/** Longer than a sync can take, with its wait for a silent server. */
export const transferTimeoutMs = maxSyncWaitMs + 15_000

/**
 * Moves sessions from one server to another.
 *
 * Events keep arriving at both servers meanwhile, each at its own pace. The numbers of the senders show where to join the two lists:
 *
 * 1. The new server adds an empty session with the same rooms, which collects all events after its positions.
 * 2. The old server syncs, so it has read at least as far. It sends the session with its events, and its own positions.
 * 3. The new server syncs, so it has read at least as far again. It drops the collected events up to the old server's positions.
 */
export class Transfers {
  readonly #take$: Call<readonly Offer[], Part>
  readonly #given = new Subject<void>()
  /** Emits when this server has sent sessions to another one. */
  readonly given$ = this.#given.asObservable()

  constructor(
    private readonly servers: Servers,
    private readonly routes: Routes,
    private readonly sessions: Sessions,
  ) {
    this.#take$ = servers.defineStream('take', (offers) => this.#give(offers))
  }

  /** Takes sessions from another server, unless they have gone elsewhere. Resolves to `false` if a server is unaccounted for. */
  async take(peer: PeerName, offers: readonly Offer[]): Promise<boolean> {
    const { servers, sessions } = this
    await servers.started
    if (servers.isLeaving) return false
    // This server may be taking a session already. That move may fail, but it must not delay the other sessions.
    const moves = offers.flatMap(
      (offer) => sessions.get(offer.pid)?.arrival?.then(() => this.take(peer, [offer])) ?? [],
    )
    const absent = offers.filter(({ pid }) => sessions.get(pid) === undefined)
    if (absent.length > 0) moves.push(this.#takeAbsent(peer, absent))
    return (await Promise.all(moves)).every(Boolean)
  }

  /** Step 1. */
  #takeAbsent(peer: PeerName, offers: readonly Offer[]): Promise<boolean> {
    const arriving = offers.map((offer) => this.sessions.add(offer))
    const arrival = this.#receive(peer, offers).then((delivery) => {
      for (const session of arriving) this.#endArrival(session, delivery)
      return delivery !== 'incomplete'
    })
    for (const session of arriving) session.arrival = arrival
    return arrival
  }

  /** Joins the two lists of events, or removes a session that has not arrived. */
  #endArrival(session: Session, delivery: Delivery | 'incomplete'): void {
    session.arrival = undefined
    const contents = delivery === 'incomplete' ? undefined : delivery.sessions.get(session.pid)
    if (delivery === 'incomplete' || contents === undefined) return this.sessions.remove(session)
    const later = session.events.filter(({ id }) => isAfter(id, delivery.end ?? {}))
    Object.assign(session, contents, { events: contents.events.concat(later) })
  }

  /** Steps 2 and 3 on the new server. A sender that ends meanwhile answers no sync, so it also compares the positions. */
  async #receive(peer: PeerName, offers: readonly Offer[]): Promise<Delivery | 'incomplete'> {
    const { servers, routes } = this
    if (routes.isEnabled && !(await servers.syncWithAll())) return 'incomplete' // announces the rooms
    const start = servers.positions.vector
    const delivery = new Delivery()
    await this.#take$(peer, offers)
      .pipe(timeout({ each: transferTimeoutMs, scheduler: servers.keys.scheduler }))
      .forEach((part) => delivery.read(part, servers.nowMs))
      .catch((cause: unknown) => {
        const message = `a Socket.IO session could not move from ${peer} to this server: ${messageOf(cause)}`
        if (!isGone(cause)) return servers.keys.report({ kind: 'messages-missed', peer, message })
        delivery.end ??= {} // it may have handed the sessions to a third server
      })
    const { end } = delivery
    if (end === undefined || !(await servers.syncWithAll())) return 'incomplete'
    return isBehind(end, start) || isBehind(servers.positions.vector, end) ? 'incomplete' : delivery
  }

  /** Step 2 on the old server. A value that cannot travel ends its session and the stream. The later sessions stay here. */
  async *#give(offers: readonly Offer[]): AsyncGenerator<Part> {
    const { servers, sessions } = this
    for (const session of this.#offered(offers)) sessions.disconnect(session)
    if (!(await servers.syncWithAll())) return
    // Events that arrive while the stream waits for its reader come after these positions, so the copies must not get them.
    const copies = this.#offered(offers).map((session) => ({ ...session, session, events: [...session.events] }))
    yield { kind: 'positions', vector: servers.positions.vector }
    const indexes = new Map<string, number>()
    for (const { session, version, pid, events, data, offset, lifetimeMs, expiresMs } of copies) {
      if (!sessions.has(session) || session.version !== version || session.socket !== undefined) continue
      sessions.remove(session)
      for (const event of events) {
        if (indexes.has(event.id)) continue
        indexes.set(event.id, indexes.size)
        yield { kind: 'event', id: event.id, data: asJson(event.data) as StoredEvent['data'] }
      }
      const own = events.map(({ id }) => indexes.get(id) as number)
      yield {
        kind: 'session',
        pid,
        data: asJson(data),
        offset,
        lifetimeMs,
        remainingMs: expiresMs - servers.nowMs,
        events: own,
      }
    }
    this.#given.next()
  }

  /** The sessions that are here as they were offered. */
  #offered(offers: readonly Offer[]): Session[] {
    return offers.flatMap(({ pid, version }) => {
      const session = this.sessions.get(pid)
      return session?.version === version && session.arrival === undefined ? [session] : []
    })
  }
}

/** What the new server has read of the stream of step 2. */
class Delivery {
  /** The positions of the old server. `undefined` until they have arrived. */
  end: Vector | undefined
  /** By their private ids. */
  readonly sessions = new Map<string, Pick<Session, 'data' | 'offset' | 'lifetimeMs' | 'expiresMs' | 'events'>>()
  readonly #events: StoredEvent[] = []

  read(part: Part, nowMs: number): void {
    if (part.kind === 'positions') this.end = part.vector
    else if (part.kind === 'event') this.#events.push({ id: part.id, data: part.data, storedMs: nowMs })
    else {
      const { pid, data, offset, lifetimeMs, remainingMs } = part
      const events = part.events.map((index) => this.#events[index] as StoredEvent)
      this.sessions.set(pid, { data, offset, lifetimeMs, expiresMs: nowMs + remainingMs, events })
    }
  }
}
