import { defer, endWith, ignoreElements, type Observable, race, timer } from 'rxjs'
import type { Gossip, Namespace, PeerName } from '../../index.js'
import { fnv, mixed } from '../../lib/hash.js'
import { messageOf } from '../../lib/show.js'
import { type Messages, RequestError, type RequestHandler, type StreamHandler } from '../../messages/index.js'
import { Gate } from '../gate.js'
import { Positions, senderOf } from './positions.js'
import { type Absence, Roster } from './roster.js'
import { asJson } from './socket-io.js'

/** What two servers tell each other in a sync. */
interface Report {
  /** The id of the last event that the server has sent. */
  readonly lastId: string
  readonly isLeaving: boolean
  /** Stands for the servers that it takes for live, itself included. */
  readonly digest: number
}

interface SyncResponse extends Report {
  /** The live servers. Empty if the digests are equal. */
  readonly live: readonly PeerName[]
  readonly absences: readonly Absence[]
}

/** Calls a handler on another server. */
export type Call<Q, A> = (peer: PeerName, value: Q, timeoutMs?: number) => Observable<A>

/** Clients and operations wait at most this long for the start, so a cluster that cannot be reached does not block them. */
const startTimeoutMs = 5000

/** The other Socket.IO servers of one name, and whether this server has all their events. */
export class Servers {
  live: readonly PeerName[] = []
  /** From the beginning of the handover on. */
  isLeaving = false
  readonly keys: Namespace
  readonly positions = new Positions(() => this.nowMs)
  readonly roster = new Roster(() => this.nowMs)
  readonly ready: Promise<void>
  readonly closed$: Observable<unknown>
  /** Opens when this server and the others know each other. Its operations wait here, and keep their order. */
  readonly start = new Gate()
  readonly started = new Promise<void>((resolve) => this.start.whenOpen(resolve))
  readonly #sync$: Call<Report, SyncResponse>
  #nextSync: Promise<boolean> | undefined
  #isConnected = false

  constructor(
    readonly gossip: Gossip,
    readonly messages: Messages,
  ) {
    this.keys = gossip.namespace('socket.io')
    this.closed$ = messages.peers$.pipe(ignoreElements(), endWith(undefined))
    this.closed$.subscribe(() => {
      this.#isConnected = false
    })
    messages.peers$.subscribe((live) => this.#follow(live))
    this.#sync$ = this.defineRequest('sync', (theirs: Report, { peer }): SyncResponse => {
      this.#note(peer, theirs)
      const own = this.#report
      return { ...own, live: own.digest === theirs.digest ? [] : this.live, absences: this.roster.absences }
    })
    this.ready = messages.ready().then(async () => {
      this.#isConnected = true
      this.roster.synced(gossip.name, senderOf(this.positions.idOf()), false) // another server may report this one as absent
      await this.sync()
    })
    const settled = this.ready.catch(() => undefined)
    race(settled, timer(startTimeoutMs, this.keys.scheduler)).subscribe(() => this.start.open())
  }

  get nowMs(): number {
    return this.keys.scheduler.now()
  }

  /** Answers the requests about a topic, and returns the function that asks another server. */
  defineRequest<Q, A>(topic: string, handler: RequestHandler<Q, A>): Call<Q, A> {
    this.messages.answer(topic, handler)
    return (peer, value, timeoutMs) => defer(() => this.messages.request<A>(peer, topic, asJson(value), { timeoutMs }))
  }

  /** Like `defineRequest`, for any number of responses. */
  defineStream<Q, A>(topic: string, handler: StreamHandler<Q, A>): Call<Q, A> {
    this.messages.answerStream(topic, handler)
    return (peer, value) => defer(() => this.messages.stream<A>(peer, topic, asJson(value)))
  }

  /**
   * Makes a round trip to all servers. Messages keep their order, so each server has then read what this one sent before the call, and
   * this one has read what they sent before the call. Resolves to `false` if a server is unaccounted for.
   */
  sync(): Promise<boolean> {
    // Clients connect and recover in crowds, so the calls of one moment share a round trip.
    this.#nextSync ??= new Promise((resolve) => {
      this.keys.scheduler.schedule(() => {
        this.#nextSync = undefined
        resolve(Promise.resolve().then(() => this.#syncNow())) // after what earlier microtasks send
      })
    })
    return this.#nextSync
  }

  /** Tells the other servers that they have all events of this one so far, so that its end does not count as an absence. */
  sayGoodbye(): void {
    this.start.open()
    this.isLeaving = true
    void this.sync()
  }

  /** Socket.IO calls the application's listeners from the work of other servers, and their messages may be malformed. */
  guard(work: () => void): void {
    try {
      work()
    } catch (cause) {
      const message = `Socket.IO or one of its listeners threw: ${messageOf(cause)}`
      this.keys.report({ kind: 'handler-failed', message })
    }
  }

  /** For a packet that is too long or is no JSON. Socket.IO has no way to tell the caller. */
  reportLoss(cause: unknown): void {
    this.keys.report({ kind: 'messages-lost', count: 1, message: `a Socket.IO packet was lost: ${messageOf(cause)}` })
  }

  get #report(): Report {
    const digest = [this.gossip.name, ...this.live].reduce((sum, peer) => sum ^ mixed(fnv(peer)), 0)
    const lastId = this.start.isOpen ? this.positions.idOf() : this.positions.idOf(0) // events wait for the start
    return { lastId, isLeaving: this.isLeaving, digest }
  }

  #note(peer: PeerName, { lastId, isLeaving }: Report): void {
    this.positions.advance(lastId)
    this.roster.synced(peer, senderOf(lastId), isLeaving)
  }

  async #syncNow(): Promise<boolean> {
    const haveAnswered = this.live.length === 0 || (await this.#syncWith(this.live, new Set([this.gossip.name])))
    return haveAnswered && this.#isConnected && this.roster.absences.length === 0
  }

  /** Also asks the servers that only the responses name, such as one that has just started. */
  async #syncWith(peers: readonly PeerName[], asked: Set<PeerName>): Promise<boolean> {
    const own = this.#report
    const ask = async (peer: PeerName): Promise<boolean> => {
      asked.add(peer)
      try {
        let others: readonly PeerName[] = []
        await this.#sync$(peer, own).forEach((response) => {
          this.#note(peer, response)
          for (const absence of response.absences) this.roster.add(absence)
          others = response.live
        })
        return await this.#syncWith(others, asked)
      } catch (error) {
        // If a server has left or closed its adapter without a goodbye, the roster has it.
        const status = this.gossip.peers.get(peer)?.status
        const hasEnded = !this.live.includes(peer) && (status === 'left' || status === 'alive')
        return isGone(error) && (hasEnded || this.roster.isLeaving(peer))
      }
    }
    return (await Promise.all(peers.filter((peer) => !asked.has(peer)).map(ask))).every(Boolean)
  }

  #follow(live: ReadonlySet<PeerName>): void {
    // A server that leaves during the start has no events for this one.
    const matters = (peer: PeerName): boolean => this.start.isOpen || this.gossip.peers.get(peer)?.status !== 'left'
    for (const peer of this.live) if (!live.has(peer) && matters(peer)) this.roster.gone(peer)
    this.live = [...live]
    if (this.roster.absences.some(({ peer }) => live.has(peer))) void this.sync() // its answer ends the absence
  }
}

export const codeOf = (error: unknown): RequestError['code'] | undefined =>
  error instanceof RequestError ? error.code : undefined

/** Whether a call has failed because its server is gone, and its clients with it. */
export const isGone = (error: unknown): boolean => codeOf(error) === 'GONE' || codeOf(error) === 'NO_HANDLER'
