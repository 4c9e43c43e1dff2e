/**
 * Moves sessions between servers: to the server at which a client returns, and away from a server that leaves.
 *
 * Events keep arriving at both servers meanwhile, each at its own pace. So the new server takes a session in four steps:
 *
 * 1. It syncs. It has now read all events from before the client's disconnection, which the session must not get again.
 * 2. It adds an empty session with the same rooms, which collects all later events.
 * 3. The old server syncs, removes the session and sends its events. They include all from before step 2.
 * 4. It syncs again, so that no event of the old server's list is still on its way here, and joins both lists without duplicates.
 *
 * A server that is silent in a sync may have sent an event to only one of the two. The move then succeeds only if both have the same
 * last event of that server.
 */
import { catchError, EMPTY, filter, firstValueFrom, map, merge, type Observable, timeout, asyncScheduler } from 'rxjs'
import type { Room } from 'socket.io-adapter'
import { pollWhile$ } from '../../lib/polling.js'
import type { PeerName } from '../../index.js'
import { messageOf } from '../../lib/show.js'
import type { Routes } from './routes.js'
import { isGone, type Servers } from './servers.js'
import type { Session, Sessions, StoredEvent } from './sessions.js'

/** What a returning client presents. */
export interface Claim {
  readonly namespace: string
  readonly pid: string
  readonly offset: string
}

/** A session that another server may take, unless its client connects again before. */
interface Offer extends Pick<Session, 'pid' | 'sid' | 'namespace' | 'connections'> {
  readonly rooms: readonly Room[]
}

/** The result of the old server's sync. */
interface Progress {
  readonly silent: readonly PeerName[]
  readonly lastIds: readonly (readonly [PeerName, string | null | undefined])[]
}

interface Contents extends Pick<Session, 'pid' | 'data' | 'offset' | 'lifetimeMs'> {
  readonly remainingMs: number
  /** Positions among the events of the stream. */
  readonly events: readonly number[]
}

/** The stream of step 3. An event travels once, however many sessions have it. */
type Part = ['progress', Progress] | ['event', id: string, data: StoredEvent['data']] | ['session', Contents]

/** A third server may take a session first, for example from a server that leaves. The search then begins again. */
const maxSearches = 5
/** Longer than a sync can take. */
const transferTimeoutMs = 15_000
const sessionsPerHandover = 500

export class Recovery {
  /** From the call of `gossip.leave()` on. */
  isLeaving = false
  readonly #find$: (peer: PeerName, claim: Claim) => Observable<Offer | undefined>
  readonly #take$: (peer: PeerName, offers: readonly Offer[]) => Observable<Part>
  readonly #handOver$: (peer: PeerName, offers: readonly Offer[]) => Observable<void>
  /** The latest claim for each session that is being restored. */
  readonly #claims = new Map<string, Claim>()
  #transfers = 0
  #hasHandedOver = false

  constructor(
    private readonly servers: Servers,
    private readonly routes: Routes,
    private readonly sessions: Sessions,
  ) {
    this.#find$ = servers.defineRequest('find', async (claim: Claim) => {
      const session = await this.#claim(claim)
      return session && offerOf(session)
    })
    this.#take$ = servers.defineStream('take', (offers: readonly Offer[]) => this.#give(offers))
    this.#handOver$ = servers.defineRequest('hand-over', (offers: readonly Offer[], { peer }) =>
      this.#move(peer, offers),
    )
    const isHandingOver = (): boolean => {
      if (!this.isLeaving) void this.#leave()
      return !this.#hasHandedOver || this.#transfers > 0
    }
    const handover$ = pollWhile$(isHandingOver, asyncScheduler)
    const delay = servers.gossip.delayLeave('Socket.IO sessions', handover$, { isHandover: true })
    servers.closed$.subscribe(() => delay.unsubscribe())
  }

  /** Brings the session of a returning client to this server. It then holds exactly the events that the client has missed. */
  async restore(claim: Claim): Promise<Session | undefined> {
    this.#claims.set(claim.pid, claim)
    await this.servers.started()
    let session = await this.#claim(claim)
    const isWanted = (): boolean => this.#claims.get(claim.pid) === claim && !this.isLeaving
    for (let searches = 0; session === undefined && isWanted() && searches < maxSearches; searches++) {
      const found = await this.#search(claim)
      if (found !== undefined) await this.#move(found.peer, [found.offer])
      session = await this.#claim(claim)
      if (found === undefined) break
    }
    const result = isWanted() ? session : undefined
    if (this.#claims.get(claim.pid) === claim) this.#claims.delete(claim.pid)
    return result
  }

  /** The session, if it is on this server. The client may return before this server has noticed that it was gone. */
  async #claim({ namespace, pid, offset }: Claim): Promise<Session | undefined> {
    const { sessions } = this
    while (sessions.get(pid)?.arrival !== undefined) await sessions.get(pid)?.arrival
    const session = sessions.get(pid)
    if (session?.namespace !== namespace || !sessions.confirm(session, offset)) return undefined
    sessions.disconnect(session)
    return session.socket === undefined && session.expiresMs > sessions.nowMs ? session : undefined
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

  /** Takes sessions from another server. Those that do not arrive whole are not on this server afterwards. */
  async #move(peer: PeerName, offers: readonly Offer[]): Promise<void> {
    const { servers, sessions } = this
    await servers.started()
    const silent = await servers.sync()
    if (this.isLeaving) return
    const wanted = offers.filter(({ pid }) => sessions.get(pid) === undefined)
    const arriving = wanted.map(({ pid, sid, namespace, rooms }) => sessions.add(pid, sid, namespace, rooms))
    const arrival = this.#receive(peer, wanted, silent).then((received) => {
      for (const session of arriving) {
        const complete = received.get(session.pid)
        session.arrival = undefined
        if (complete === undefined) sessions.remove(session)
        else Object.assign(session, complete, { events: joinEvents(complete.events, session.events) })
      }
    })
    for (const session of arriving) session.arrival = arrival
    await arrival
  }

  /** Steps 3 and 4 on the new server. */
  async #receive(peer: PeerName, offers: readonly Offer[], silentBefore: readonly PeerName[]) {
    const { servers, routes, sessions } = this
    const received = new Map<string, Pick<Session, 'data' | 'events' | 'offset' | 'lifetimeMs' | 'expiresMs'>>()
    const events: StoredEvent[] = []
    let progress: Progress = { silent: [], lastIds: [] }
    const read = (part: Part): void => {
      if (part[0] === 'progress') progress = part[1]
      else if (part[0] === 'event') events.push({ id: part[1], data: part[2], storedMs: sessions.nowMs })
      else {
        const { pid, data, offset, lifetimeMs, remainingMs, events: positions } = part[1]
        const own = positions.map((position) => events[position] as StoredEvent)
        received.set(pid, { data, offset, lifetimeMs, expiresMs: sessions.nowMs + remainingMs, events: own })
      }
    }
    const silent = [...silentBefore, ...(routes.isEnabled ? await servers.sync() : [])] // announces the rooms
    try {
      await this.#take$(peer, offers)
        .pipe(timeout({ each: transferTimeoutMs, scheduler: servers.keys.scheduler }))
        .forEach(read)
    } catch (cause) {
      const message = `a Socket.IO session could not move from ${peer} to this server: ${messageOf(cause)}`
      if (!isGone(cause)) servers.keys.report({ kind: 'messages-missed', peer, message })
    }
    silent.push(...progress.silent, ...(await servers.sync()))
    if (!silent.every((server) => this.#agreesAbout(server, progress))) received.clear()
    return received
  }

  /** Whether the events of a silent server continue here exactly where they have ended on the old server. */
  #agreesAbout(server: PeerName, { lastIds }: Progress): boolean {
    if (this.routes.isEnabled) return false // it may not know that the rooms are here now
    const [here, there] = [this.servers.lastIds, lastIds].map((ids) => new Map(ids).get(server) ?? undefined)
    // A server that had failed before one of the two started has sent that one nothing.
    return here === undefined || there === undefined ? !this.servers.live.includes(server) : here === there
  }

  /** Step 3 on the old server. It removes the sessions one by one, so a value that cannot travel ends only its own session. */
  async *#give(offers: readonly Offer[]): AsyncGenerator<Part> {
    const { servers, sessions } = this
    const positions = new Map<string, number>()
    this.#transfers += 1
    try {
      yield ['progress', { silent: await servers.sync(), lastIds: servers.lastIds }]
      for (const { pid, connections } of offers) {
        const session = sessions.get(pid)
        if (session?.connections !== connections || session.arrival !== undefined) continue
        sessions.remove(session)
        const events: number[] = []
        for (const { id, data } of session.events) {
          if (!positions.has(id)) yield ['event', id, data]
          events.push(positions.get(id) ?? positions.set(id, positions.size).size - 1)
        }
        const { data, offset, lifetimeMs, expiresMs } = session
        yield ['session', { pid, data, offset, lifetimeMs, remainingMs: expiresMs - sessions.nowMs, events }]
      }
    } finally {
      this.#transfers -= 1
    }
  }

  /** Disconnects the remaining clients, and hands all sessions to another server. One that drains is the last choice. */
  async #leave(): Promise<void> {
    const { servers, sessions } = this
    this.isLeaving = true
    for (const session of sessions.all) sessions.disconnect(session)
    await Promise.all(sessions.all.flatMap(({ arrival }) => arrival ?? []))
    const isDraining = (peer: PeerName): number => Number(servers.gossip.peers.get(peer)?.isDraining === true)
    for (const peer of servers.live.toSorted((a, b) => isDraining(a) - isDraining(b))) await this.#handAllTo(peer)
    await servers.finish()
    this.#hasHandedOver = true
  }

  /** Goes on for as long as the other server takes sessions. */
  async #handAllTo(peer: PeerName): Promise<void> {
    for (;;) {
      const batch = this.sessions.all.slice(0, sessionsPerHandover)
      if (batch.length === 0) return
      const done$ = this.#handOver$(peer, batch.map(offerOf)).pipe(catchError(() => EMPTY))
      await firstValueFrom(done$, { defaultValue: undefined })
      if (batch.every((session) => this.sessions.has(session))) return
    }
  }
}

const offerOf = ({ pid, sid, namespace, connections, rooms }: Session): Offer => ({
  pid,
  sid,
  namespace,
  connections,
  rooms: [...rooms],
})

/** Of each sender, the first list has the earlier events and the second list the later ones. They may overlap. */
const joinEvents = (first: readonly StoredEvent[], second: readonly StoredEvent[]): StoredEvent[] => {
  const known = new Set(first.map(({ id }) => id))
  return [...first, ...second.filter(({ id }) => !known.has(id))]
}
