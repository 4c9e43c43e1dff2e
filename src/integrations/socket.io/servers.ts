import { delayWhen, endWith, filter, ignoreElements, type Observable, race, Subject, takeUntil, timer } from 'rxjs'
import { BoundedMap } from '../../core/lib/bounded-map.js'
import type { Gossip, Namespace, Peer, PeerName } from '../../index.js'
import { messageOf } from '../../lib/show.js'
import { type Messages, RequestError, type RequestHandler, type StreamHandler } from '../../messages/index.js'

export type Node = Pick<Gossip, 'name' | 'namespace' | 'peers' | 'peers$' | 'joined' | 'delayLeave'>

/** What this server knows about another one. */
interface Server {
  /** `undefined` if it has introduced itself before gossip lists it. */
  status: Peer['status'] | undefined
  /** The id of its last event. All earlier events for this server have arrived. */
  lastId: string | undefined
  /** It has delivered all its events, so its silence hides none. */
  hasFinished: boolean
}

type Phase = 'starting' | 'running' | 'finished'

interface SyncAnswer {
  readonly lastId: string
  /** Only for a server that starts. */
  readonly servers: readonly PeerName[]
}

/** Clients and operations wait at most this long for the start, so a cluster that cannot be reached does not block them. */
const startTimeoutMs = 5000
/** A failed server may still deliver events for this long. After that, `messages` reports them as a gap. */
const redeliveryMs = 45_000

/**
 * The other Socket.IO servers of one name, and the calls between them.
 *
 * Each server publishes one gossip key. Gossip takes some time, so a new server also introduces itself to all others before it accepts
 * clients or sends anything. Otherwise its first clients would miss events, and its first events would miss clients.
 */
export class Servers {
  /** The receivers of events. A failed server gets them if it comes back in time. */
  all: readonly PeerName[] = []
  /** The servers that can answer questions. */
  live: readonly PeerName[] = []
  readonly #added = new Subject<PeerName>()
  readonly #removed = new Subject<PeerName>()
  readonly added$ = this.#added.asObservable()
  readonly removed$ = this.#removed.asObservable()
  /** Emits when the messages of this node have closed. */
  readonly closed$: Observable<unknown>
  /** Emits when this server has missed messages of another, which may have been events. */
  readonly gaps$: Observable<unknown>
  readonly keys: Namespace
  /** The topic of events, and the prefix of all other topics. It travels with each message. */
  readonly topic: string

  readonly #servers = new Map<PeerName, Server>()
  /** A server that was forgotten in a long partition may report its gap before gossip shows its key again. */
  readonly #former = new BoundedMap<PeerName, true>(1000)
  readonly #askSync$: (peer: PeerName, phase: Phase) => Observable<SyncAnswer>
  readonly #idPrefix = Buffer.from(crypto.getRandomValues(new Uint8Array(6))).toString('base64url')
  /** The work that waits for the start. `undefined` afterwards. */
  #waiting: (() => void)[] | undefined = []
  #lastId = this.#idPrefix
  #events = 0
  #phase: Phase = 'starting'
  #nextSync: Promise<readonly PeerName[]> | undefined

  constructor(
    readonly gossip: Node,
    readonly messages: Messages,
    private readonly name: string,
  ) {
    this.keys = gossip.namespace('socket.io')
    this.topic = `grapevine-rx/io/${name}`
    this.closed$ = endOf$(messages.peers$)
    this.gaps$ = messages.gaps$.pipe(
      filter(
        (gap): gap is { peer: string; count: number } =>
          gap.count !== undefined && (this.#servers.has(gap.peer ?? '') || this.#former.has(gap.peer ?? '')),
      ),
    )
    this.#askSync$ = this.defineRequest('sync', (phase: Phase, { peer }) => {
      const server = phase === 'finished' ? this.#servers.get(peer) : this.#add(peer)
      if (server !== undefined) server.hasFinished = phase === 'finished'
      return { lastId: this.#lastId, servers: phase === 'starting' ? this.live : [] }
    })
  }

  /** Announces this server, and follows the others. */
  start(): void {
    const { gossip, keys, name, closed$ } = this
    keys.set(name, true)
    const changes: Observable<unknown>[] = [keys.values$(name), gossip.peers$]
    for (const changes$ of changes) changes$.pipe(takeUntil(closed$)).subscribe(() => this.#followGossip())
    closed$.subscribe(() => this.all.forEach((peer) => this.#remove(peer)))
    // A node that stops closes its messages in the same turn, and takes no more writes.
    closed$
      .pipe(
        delayWhen(() => Promise.resolve()),
        takeUntil(endOf$(gossip.peers$)),
      )
      .subscribe(() => keys.set(name, false))
    race(this.#introduce(), timer(startTimeoutMs, keys.scheduler), closed$).subscribe(() => {
      for (const work of this.#waiting ?? []) this.guard(work) // includes work that is added meanwhile
      this.#waiting = undefined
    })
  }

  /** Runs work in the order of the calls, as soon as this server and the others know each other. Usually that is at once. */
  whenStarted(work: () => void): void {
    if (this.#waiting === undefined) work()
    else this.#waiting.push(work)
  }

  started(): Promise<void> {
    return new Promise((resolve) => this.whenStarted(resolve))
  }

  /** Answers a kind of request, and returns the function that asks another server. */
  defineRequest<Q, A>(kind: string, handler: RequestHandler<Q, A>) {
    const topic = `${this.topic}/${kind}`
    this.messages.answer(topic, handler)
    return (peer: PeerName, question: Q, timeoutMs?: number) =>
      this.messages.request<A>(peer, topic, question, { timeoutMs })
  }

  /** Like `defineRequest`, for any number of answers. */
  defineStream<Q, A>(kind: string, handler: StreamHandler<Q, A>) {
    const topic = `${this.topic}/${kind}`
    this.messages.answerStream(topic, handler)
    return (peer: PeerName, question: Q) => this.messages.stream<A>(peer, topic, question)
  }

  /** An id for the next event of this server. It is unique in the cluster. Other servers never see the id of a local event. */
  nextId(isLocal: boolean): string {
    const id = this.#idPrefix + (++this.#events).toString(36)
    if (!isLocal) this.#lastId = id
    return id
  }

  /** Notes that all events of a server up to this one have arrived. */
  received(peer: PeerName, id: string): void {
    const server = this.#servers.get(peer)
    if (server !== undefined) server.lastId = id
  }

  get lastIds(): [PeerName, string | undefined][] {
    return [...this.#servers].map(([peer, { lastId }]) => [peer, lastId])
  }

  /**
   * Makes a round trip to all servers. Messages keep their order, so each server has then read what this one sent before the call, and
   * this one has read what they sent before the call. Resolves to the silent servers, for which that is not certain.
   */
  sync(): Promise<readonly PeerName[]> {
    // Clients connect and recover in crowds, so the calls of one moment share a round trip.
    return (this.#nextSync ??= new Promise((resolve) => {
      this.keys.scheduler.schedule(() => {
        this.#nextSync = undefined
        resolve(Promise.resolve().then(() => this.#syncNow())) // after what earlier microtasks send
      })
    }))
  }

  /** Tells all servers that no event of this one is on its way any more. */
  async finish(): Promise<void> {
    await this.started()
    this.#phase = 'finished'
    await this.#syncNow()
  }

  /** Socket.IO calls the application's listeners from the work of other servers, and their messages may be malformed. */
  guard(work: () => void): void {
    try {
      work()
    } catch (cause) {
      this.keys.report({
        kind: 'handler-failed',
        message: `Socket.IO or one of its listeners threw: ${messageOf(cause)}`,
      })
    }
  }

  /** For a packet that is too long or is no JSON. Socket.IO has no way to tell the caller. */
  reportLoss(cause: unknown): void {
    this.keys.report({ kind: 'messages-lost', count: 1, message: `a Socket.IO packet was lost: ${messageOf(cause)}` })
  }

  /** Of two servers that start together, the second to reach a third server learns of the first from its answer. */
  async #introduce(): Promise<void> {
    await this.gossip.joined().catch(() => undefined)
    const asked = new Set<PeerName>()
    while (this.all.some((peer) => !asked.has(peer))) {
      for (const peer of this.all) asked.add(peer)
      await this.#syncNow()
    }
    if (this.#phase === 'starting') this.#phase = 'running'
  }

  async #syncNow(): Promise<readonly PeerName[]> {
    const silent: PeerName[] = []
    const syncWith = (peer: PeerName): Promise<void> =>
      this.#askSync$(peer, this.#phase)
        .forEach(({ lastId, servers }) => {
          this.received(peer, lastId)
          for (const other of servers) if (this.gossip.peers.get(other)?.status !== 'left') this.#add(other)
        })
        .catch((error: unknown) => {
          const status = this.#servers.get(peer)?.status ?? 'left'
          if (status === 'left' || codeOf(error) === 'NO_HANDLER') this.#remove(peer)
          else silent.push(peer)
        })
    await Promise.all(this.all.map(syncWith))
    return silent.filter((peer) => this.#mayHoldEvents(peer))
  }

  #mayHoldEvents(peer: PeerName): boolean {
    const { status, since = 0 } = this.gossip.peers.get(peer) ?? {}
    const isLongGone = status === 'failed' && this.keys.clock().wallMs - since > redeliveryMs
    return this.#servers.get(peer)?.hasFinished === false && !isLongGone
  }

  /** A missing key removes no server, because a node that raises its generation begins without keys. */
  #followGossip(): void {
    const { peers } = this.gossip
    for (const peer of new Set([...this.all, ...peers.keys()])) {
      const status = peers.get(peer)?.status
      const isServer = this.keys.value(peer, this.name)
      const hasEnded = status === undefined || status === 'left' || isServer === false
      const server = !hasEnded && isServer === true ? this.#add(peer) : this.#servers.get(peer)
      if (server === undefined) continue
      // A server that has introduced itself stays while gossip still shows no node of its name, or an earlier one.
      if (isServer === false || (hasEnded && status !== server.status)) this.#remove(peer)
      else server.status = status
    }
    this.#updateLists()
  }

  #add(peer: PeerName): Server | undefined {
    if (peer !== this.gossip.name && !this.#servers.has(peer)) {
      this.#servers.set(peer, { status: this.gossip.peers.get(peer)?.status, lastId: undefined, hasFinished: false })
      this.#updateLists()
      this.#added.next(peer)
    }
    return this.#servers.get(peer)
  }

  #remove(peer: PeerName): void {
    this.#servers.delete(peer)
    this.#former.set(peer, true)
    this.#updateLists()
    this.#removed.next(peer)
  }

  #updateLists(): void {
    this.all = [...this.#servers.keys()]
    this.live = this.all.filter((peer) => this.#servers.get(peer)?.status !== 'failed')
  }
}

const endOf$ = (values$: Observable<unknown>): Observable<unknown> => values$.pipe(ignoreElements(), endWith(undefined))

export const codeOf = (error: unknown): RequestError['code'] | undefined =>
  error instanceof RequestError ? error.code : undefined

/** Whether a call has failed because its server is gone, and its clients with it. */
export const isGone = (error: unknown): boolean => codeOf(error) === 'GONE' || codeOf(error) === 'NO_HANDLER'
