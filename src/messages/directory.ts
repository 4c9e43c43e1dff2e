import { BehaviorSubject, type SchedulerLike, Subject, Subscription } from 'rxjs'
import { isSameAddress } from '../core/lib/address.js'
import { BoundedMap } from '../core/lib/bounded-map.js'
import type { Address, Gossip, Namespace, Peer, PeerName } from '../index.js'
import { isEndpointId } from './envelope.js'

/** One result of `createMessages` in some process. */
export interface Endpoint {
  /** Random. Another process may get the same name later, and a running process may get another address or generation. */
  readonly endpointId: string
  readonly address: Address
  /** `false` while the peer counts as failed. It may still recover. */
  readonly isAlive: boolean
}

/** Bounds what a node remembers of endpoints that may be gone. */
export const maxRememberedEndpoints = 10_000

/** Holds the endpoint id of a node, and `null` after `close`. */
const endpointKey = 'endpoint'
const topicKey = (topic: string): string => `answers/${topic}`

/** An endpoint is gone when neither gossip nor a connection has shown it for this long. */
const unlistedTimeoutMs = 10_000

/** The last connections of an endpoint that has ended arrive within seconds. After this time, nothing of it needs to be kept. */
const endedMemoryMs = 600_000

/** An endpoint, and the timer that removes it. */
interface Known extends Endpoint {
  expiry?: Subscription | undefined
}

/** Which peers take messages, and which topics they answer. Gossip spreads both. A peer that connects also introduces itself. */
export class Directory {
  readonly endpointId: string = crypto.randomUUID()
  readonly #listed = new Map<PeerName, Known>()
  /** Endpoints that have connected before gossip lists them. */
  readonly #introduced = new Map<PeerName, Known>()
  /** Endpoints that gossip has shown to be closed or replaced. Their last connections must not bring them back. */
  readonly #ended = new BoundedMap<string, { readonly peer: PeerName; readonly atMs: number }>(maxRememberedEndpoints)
  readonly #forgotten = new Subject<{ readonly peer: PeerName; readonly endpointId: string }>()
  readonly #answerersByTopic = new BoundedMap<string, readonly PeerName[]>(1000)
  readonly #live = new BehaviorSubject<ReadonlySet<PeerName>>(new Set())
  readonly #changes = new Subject<PeerName>()
  readonly #subscriptions = new Subscription()
  #peers: ReadonlyMap<PeerName, Peer> = new Map()
  #isPublished = false

  readonly peers$ = this.#live.asObservable()
  /** Emits a name when `find` may give another result for it. */
  readonly changes$ = this.#changes.asObservable()
  /** Emits the endpoints that ended long ago, and cannot return. */
  readonly forgotten$ = this.#forgotten.asObservable()

  constructor(
    private readonly gossip: Pick<Gossip, 'name' | 'address' | 'status' | 'peers' | 'members$'>,
    private readonly keys: Namespace,
    private readonly scheduler: SchedulerLike,
  ) {}

  /** Publishes this endpoint and follows the others. Calls `stopped` when the gossip node stops. */
  start(stopped: () => void): void {
    this.keys.set(endpointKey, this.endpointId)
    this.#isPublished = true
    this.#subscriptions.add(
      this.keys.updates$.subscribe(({ key }) =>
        key === endpointKey ? this.#update() : this.#answerersByTopic.clear(),
      ),
    )
    const complete = (): void => {
      this.#isPublished = false
      stopped()
    }
    this.#subscriptions.add(this.gossip.members$.subscribe({ next: () => this.#update(), complete }))
  }

  /** The receivers of a broadcast. They include failed peers. */
  get listed(): Iterable<PeerName> {
    return this.#listed.keys()
  }

  get hasLivePeers(): boolean {
    return this.#live.value.size > 0
  }

  find(peer: PeerName): Endpoint | undefined {
    const { gossip, endpointId } = this
    if (peer === gossip.name) return { endpointId, address: gossip.address, isAlive: true }
    return this.#introduced.get(peer) ?? this.#listed.get(peer)
  }

  /** Whether the peer has left, failed or closed its messages. An unknown peer is not down: it may just have joined. */
  isDown(peer: PeerName): boolean {
    const endpoint = this.find(peer)
    if (endpoint !== undefined) return !endpoint.isAlive
    return (this.#peers.get(peer)?.status ?? 'alive') !== 'alive' || this.keys.value(peer, endpointKey) === null
  }

  /** The live nodes that answer requests about a topic and do not drain. If there is none, a draining node still answers itself. */
  answerers(topic: string): readonly PeerName[] {
    const cached = this.#answerersByTopic.get(topic)
    if (cached !== undefined) return cached
    const key = topicKey(topic)
    const names = [...this.#live.value].filter(
      (peer) => this.keys.value(peer, key) === true && this.#peers.get(peer)?.isReady !== false,
    )
    const takesOwn = !['starting', 'draining'].includes(this.gossip.status.kind) || names.length === 0
    if (takesOwn && this.keys.get(key) === true) names.push(this.gossip.name)
    this.#answerersByTopic.set(topic, names)
    return names
  }

  /** Publishes that this node answers a topic. Returns a function that withdraws it. */
  offer(topic: string): () => void {
    this.keys.set(topicKey(topic), true)
    this.#answerersByTopic.delete(topic)
    return () => {
      if (this.#isPublished) this.keys.delete(topicKey(topic))
      this.#answerersByTopic.delete(topic)
    }
  }

  /** An endpoint has an open connection to this node. */
  connected(peer: PeerName, endpoint: Endpoint): void {
    if (peer === this.gossip.name || this.#ended.has(endpoint.endpointId)) return
    const isListed = endpoint.endpointId === this.#listed.get(peer)?.endpointId
    replace(this.#introduced, peer, isListed ? undefined : { ...endpoint })
    this.#changes.next(peer)
  }

  disconnected(peer: PeerName, { endpointId }: Endpoint): void {
    const known = this.#introduced.get(peer)
    if (known?.endpointId === endpointId) known.expiry ??= this.#removeLater(this.#introduced, peer)
  }

  close(): void {
    this.#subscriptions.unsubscribe()
    for (const { expiry } of [...this.#listed.values(), ...this.#introduced.values()]) expiry?.unsubscribe()
    this.#changes.complete()
    if (this.#isPublished) this.keys.set(endpointKey, null)
    this.#live.next(new Set())
    this.#live.complete()
  }

  #update(): void {
    this.#peers = this.gossip.peers
    for (const peer of new Set([...this.#listed.keys(), ...this.#peers.keys()])) this.#updatePeer(peer)
    this.#answerersByTopic.clear()
    const live = [...this.#listed].filter(([, { isAlive }]) => isAlive).map(([peer]) => peer)
    const before = this.#live.value
    if (live.length !== before.size || live.some((peer) => !before.has(peer))) this.#live.next(new Set(live))
  }

  #updatePeer(name: PeerName): void {
    const peer = this.#peers.get(name)
    const before = this.#listed.get(name)
    const published = peer?.status === 'left' ? null : this.keys.value(name, endpointKey)
    if (peer !== undefined && published === undefined) {
      // A new generation begins without values. Only its endpoint id will show whether the process is a new one.
      if (before === undefined || before.expiry !== undefined) return
      this.#listed.set(name, { ...before, isAlive: false, expiry: this.#removeLater(this.#listed, name) })
      return this.#changes.next(name)
    }
    const now =
      peer !== undefined && isEndpointId(published)
        ? { endpointId: published, address: peer.address, isAlive: peer.status === 'alive' }
        : undefined
    if (isSameEndpoint(before, now) && before?.expiry === undefined) return
    if (now?.endpointId !== before?.endpointId) {
      if (now !== undefined) replace(this.#introduced, name, undefined)
      if (before !== undefined && peer !== undefined) this.#end(name, before)
    }
    replace(this.#listed, name, now)
    this.#changes.next(name)
  }

  #end(name: PeerName, ended: Endpoint): void {
    const nowMs = this.scheduler.now()
    for (const [endpointId, { peer, atMs }] of this.#ended) {
      if (nowMs - atMs < endedMemoryMs) break
      this.#ended.delete(endpointId)
      this.#forgotten.next({ peer, endpointId })
    }
    this.#ended.set(ended.endpointId, { peer: name, atMs: nowMs })
  }

  #removeLater(endpoints: Map<PeerName, Known>, peer: PeerName): Subscription {
    return this.scheduler.schedule(() => {
      endpoints.delete(peer)
      this.#changes.next(peer)
    }, unlistedTimeoutMs)
  }
}

const replace = (endpoints: Map<PeerName, Known>, peer: PeerName, endpoint: Known | undefined): void => {
  endpoints.get(peer)?.expiry?.unsubscribe()
  if (endpoint === undefined) endpoints.delete(peer)
  else endpoints.set(peer, endpoint)
}

const isSameEndpoint = (a: Endpoint | undefined, b: Endpoint | undefined): boolean =>
  a === undefined || b === undefined
    ? a === b
    : a.endpointId === b.endpointId && a.isAlive === b.isAlive && isSameAddress(a.address, b.address)
