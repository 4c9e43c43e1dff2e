/**
 * Moves sessions between servers: to the server at which a client returns, and away from a server that leaves.
 *
 * Events keep arriving at both servers meanwhile, each at its own pace. The numbers of the senders show where to join the two lists:
 *
 * 1. The new server adds an empty session with the same rooms, which collects all events after its positions.
 * 2. The old server syncs, so it has read at least as far. It sends the session with its events, and its own positions.
 * 3. The new server syncs, so it has read at least as far again. It drops the collected events up to the old server's positions.
 */
import { catchError, defer, EMPTY, filter, firstValueFrom, map, merge, of, Subject, timeout } from 'rxjs'
import type { Room } from 'socket.io-adapter'
import type { PeerName } from '../../index.js'
import { messageOf } from '../../lib/show.js'
import type { Namespaces } from './namespaces.js'
import type { Routes } from './routes.js'
import { isAfter, isBehind, type Vector } from './senders.js'
import { type Call, isGone, type Servers } from './servers.js'
import type { Session, Sessions, StoredEvent } from './sessions.js'
import { asJson, isSmall } from './socket-io.js'

/** What a returning client presents. */
type Claim = Pick<Session, 'namespace' | 'pid'> & { readonly offset: string }
/** A session that another server may take, unless its version changes before. */
type Offer = Pick<Session, 'pid' | 'sid' | 'namespace' | 'version'> & { readonly rooms: readonly Room[] }
type Contents = Pick<Session, 'data' | 'offset' | 'lifetimeMs'>

/** The stream of step 2. An event travels once, however many sessions have it, and they refer to it by its index. */
type Part =
  | readonly ['positions', Vector]
  | readonly ['event', id: string, data: StoredEvent['data']]
  | readonly ['session', pid: string, Contents, remainingMs: number, events: readonly number[]]

/** A third server may take a session first, for example from a server that leaves. The search then begins again. */
const maxSearches = 5
/** Longer than a sync can take. */
const transferTimeoutMs = 15_000
/** Their offers fit into one message. */
const sessionsPerHandover = 250

export class Recovery {
  readonly #find$: Call<Claim, Offer | undefined>
  readonly #take$: Call<readonly Offer[], Part>
  readonly #handOver$: Call<readonly Offer[], boolean>
  /** The latest claim for each session that is being restored. */
  readonly #claims = new Map<string, Claim>()
  readonly #given = new Subject<void>()

  constructor(
    private readonly servers: Servers,
    private readonly routes: Routes,
    private readonly namespaces: Namespaces,
    private readonly sessions: Sessions,
  ) {
    // It must not disconnect: the client may have given up that attempt, and have recovered here since.
    this.#find$ = servers.defineRequest('find', async (claim) => {
      const session = await this.#lookUp(claim)
      return session && canMove(session) ? offerOf(session) : undefined
    })
    this.#take$ = servers.defineStream('take', (offers) => this.#give(offers))
    this.#handOver$ = servers.defineRequest('hand-over', (offers, { peer }) => this.#move(peer, offers))
    const handover$ = defer(() => this.leave())
    const delay = servers.gossip.delayLeave('Socket.IO sessions', handover$, { isHandover: true })
    servers.closed$.subscribe(() => delay.unsubscribe())
  }

  /** Brings the session of a returning client to this server. It then holds exactly the events that the client has missed. */
  async restore(claim: Claim): Promise<Session | undefined> {
    const { servers, sessions, namespaces } = this
    this.#claims.set(claim.pid, claim)
    await servers.started
    const isComplete = await servers.sync()
    const isLatest = (): boolean => this.#claims.get(claim.pid) === claim
    // After `io.close()` there is no namespace, and the client is trying another server.
    const isWanted = (): boolean => isComplete && isLatest() && !servers.isLeaving && !namespaces.isEmpty
    let session = await this.#lookUp(claim)
    for (let searches = 0; session === undefined && isWanted() && searches < maxSearches; searches++) {
      const found = await this.#search(claim)
      const isMoved = found !== undefined && isWanted() && (await this.#move(found.peer, [found.offer]))
      session = await this.#lookUp(claim)
      if (!isMoved) break
    }
    const wanted = isWanted() ? session : undefined
    if (isLatest()) this.#claims.delete(claim.pid)
    if (wanted !== undefined) sessions.disconnect(wanted)
    return wanted?.socket === undefined ? wanted : undefined // a listener of the application may have thrown
  }

  /** Disconnects the remaining clients, and hands all sessions to another server. One that drains is the last choice. */
  async leave(): Promise<void> {
    const { servers, sessions } = this
    for (const session of sessions.all) sessions.disconnect(session)
    servers.sayGoodbye()
    await Promise.all(sessions.all.flatMap(({ arrival }) => arrival ?? []))
    const isDraining = (peer: PeerName): number => Number(servers.gossip.peers.get(peer)?.isDraining === true)
    for (const peer of servers.live.toSorted((a, b) => isDraining(a) - isDraining(b))) await this.#handAllTo(peer)
    await servers.sync() // delivers the last sessions
  }

  /** The session, if it is on this server. It still has its socket if this server has not noticed that the client was gone. */
  async #lookUp({ namespace, pid, offset }: Claim): Promise<Session | undefined> {
    const { sessions, servers } = this
    while (sessions.get(pid)?.arrival !== undefined) await sessions.get(pid)?.arrival
    const session = sessions.get(pid)
    if (session?.namespace !== namespace || !sessions.confirm(session, offset)) return undefined
    return session.socket !== undefined || session.expiresMs > servers.nowMs ? session : undefined
  }

  /** Also finds a session that is moving: the old server syncs with this one before it lets go, and the new server has it by then. */
  #search(claim: Claim): Promise<{ peer: PeerName; offer: Offer } | undefined> {
    const answers = this.servers.live.map((peer) =>
      this.#find$(peer, claim).pipe(
        filter((offer) => offer !== undefined),
        map((offer) => ({ peer, offer })),
        catchError(() => EMPTY),
      ),
    )
    return firstValueFrom(merge(...answers), { defaultValue: undefined })
  }

  /** Takes sessions from another server, unless they have gone elsewhere. Resolves to `false` if a server is unaccounted for. */
  async #move(peer: PeerName, offers: readonly Offer[]): Promise<boolean> {
    const { servers, sessions } = this
    await servers.started
    if (servers.isLeaving) return false
    // This server may be taking a session already. That move may fail, but it must not delay the other sessions.
    const moves = offers.flatMap(
      (offer) => sessions.get(offer.pid)?.arrival?.then(() => this.#move(peer, [offer])) ?? [],
    )
    const absent = offers.filter(({ pid }) => sessions.get(pid) === undefined)
    if (absent.length > 0) moves.push(this.#take(peer, absent))
    return (await Promise.all(moves)).every(Boolean)
  }

  /** Step 1, and the joining of the two lists. */
  #take(peer: PeerName, offers: readonly Offer[]): Promise<boolean> {
    const { sessions } = this
    const arriving = offers.map(({ pid, sid, namespace, rooms }) => sessions.add(pid, sid, namespace, rooms))
    const arrival = this.#receive(peer, offers).then((received) => {
      for (const session of arriving) {
        const complete = received?.sessions.get(session.pid)
        session.arrival = undefined
        if (received === undefined || complete === undefined) sessions.remove(session)
        else Object.assign(session, complete, { events: complete.events.concat(session.events.filter(received.isNew)) })
      }
      return received !== undefined
    })
    for (const session of arriving) session.arrival = arrival
    return arrival
  }

  /** Steps 2 and 3 on the new server. A sender that ends meanwhile answers no sync, so it also compares the positions. */
  async #receive(peer: PeerName, offers: readonly Offer[]) {
    const { servers, routes } = this
    if (routes.isEnabled && !(await servers.sync())) return undefined // announces the rooms
    const start = servers.positions.vector
    const sessions = new Map<string, Contents & Pick<Session, 'events' | 'expiresMs'>>()
    const events: StoredEvent[] = []
    let end: Vector | undefined
    const read = (part: Part): void => {
      if (part[0] === 'positions') end = part[1]
      else if (part[0] === 'event') events.push({ id: part[1], data: part[2], storedMs: servers.nowMs })
      else {
        const [, pid, contents, remainingMs, indexes] = part
        const own = indexes.map((index) => events[index] as StoredEvent)
        sessions.set(pid, { ...contents, expiresMs: servers.nowMs + remainingMs, events: own })
      }
    }
    await this.#take$(peer, offers)
      .pipe(timeout({ each: transferTimeoutMs, scheduler: servers.keys.scheduler }))
      .forEach(read)
      .catch((cause: unknown) => {
        const message = `a Socket.IO session could not move from ${peer} to this server: ${messageOf(cause)}`
        if (!isGone(cause)) return servers.keys.report({ kind: 'messages-missed', peer, message })
        end ??= [] // it may have handed the sessions to a third server
      })
    if (end === undefined || !(await servers.sync())) return undefined
    const isComplete = !isBehind(end, start) && !isBehind(servers.positions.vector, end)
    return isComplete ? { sessions, isNew: isAfter(end) } : undefined
  }

  /** Step 2 on the old server. A value that cannot travel ends its session and the stream. The later sessions stay here. */
  async *#give(offers: readonly Offer[]): AsyncGenerator<Part> {
    const { servers, sessions } = this
    const indexes = new Map<string, number>()
    const sessionOf = ({ pid, version }: Offer): Session | undefined => {
      const session = sessions.get(pid)
      return session?.version === version && session.arrival === undefined ? session : undefined
    }
    for (const session of offers.flatMap((offer) => sessionOf(offer) ?? [])) sessions.disconnect(session)
    if (!(await servers.sync())) return
    // Events that arrive while the stream waits for its reader come after these positions, so the copies must not get them.
    const copies = offers.flatMap((offer) => {
      const session = sessionOf(offer)
      return session === undefined ? [] : [{ ...session, session, events: [...session.events] }]
    })
    yield ['positions', servers.positions.vector]
    for (const { session, version, pid, events, data, offset, lifetimeMs, expiresMs } of copies) {
      if (!sessions.has(session) || session.version !== version || session.socket !== undefined) continue
      sessions.remove(session)
      const own: number[] = []
      for (const event of events) {
        if (!indexes.has(event.id)) yield ['event', event.id, asJson(event.data) as StoredEvent['data']]
        own.push(indexes.get(event.id) ?? indexes.set(event.id, indexes.size).size - 1)
      }
      yield ['session', pid, { data: asJson(data), offset, lifetimeMs }, expiresMs - servers.nowMs, own]
    }
    this.#given.next()
  }

  /** Goes on for as long as the other server takes sessions. */
  async #handAllTo(peer: PeerName): Promise<void> {
    const remaining = this.sessions.all.filter(canMove)
    while (remaining.length > 0) {
      const batch = remaining.splice(0, sessionsPerHandover).filter((session) => this.sessions.has(session))
      if (batch.length === 0) continue
      const given$ = this.#given.pipe(filter(() => !batch.some((session) => this.sessions.has(session))))
      const done$ = this.#handOver$(peer, batch.map(offerOf)).pipe(catchError(() => of(false)))
      await firstValueFrom(merge(given$, done$), { defaultValue: undefined })
      if (batch.every((session) => this.sessions.has(session))) return
    }
  }
}

/** Clients may choose the names and the number of their rooms. */
const canMove = ({ rooms }: Session): boolean => isSmall([...rooms])

const offerOf = ({ pid, sid, namespace, version, rooms }: Session): Offer => {
  return { pid, sid, namespace, version, rooms: [...rooms] }
}
