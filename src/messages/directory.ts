import { BehaviorSubject, distinctUntilChanged, map, type Observable, Subject } from 'rxjs'
import { isDialable } from '../core/lib/address.js'
import type { Address, Gossip, PeerName } from '../index.js'

/** The key under which each node publishes its port and run. */
export const endpointKey = '\0messages/endpoint'

/** Where a process takes messages. */
export interface Endpoint extends Address {
  /** Identifies the process. Another one may get its name and port later. */
  readonly run: string
}

/** Checks an endpoint that came from a peer. */
export const readEndpoint = (value: unknown): Endpoint | undefined => {
  const { host, port, run } = Object(value) as Record<string, unknown>
  if (typeof host !== 'string' || typeof port !== 'number' || typeof run !== 'string') return undefined
  return isDialable({ host, port }) && run.length <= 32 ? { host, port, run } : undefined
}

export const isSameEndpoint = (a: Endpoint, b: Endpoint | undefined): boolean => a.run === b?.run && a.host === b.host

/** Where the peers take messages. Gossip spreads this, and a peer that connects says it itself, which is often sooner. */
export class Directory {
  readonly #published = new BehaviorSubject<ReadonlyMap<PeerName, Endpoint>>(new Map())
  readonly #callers = new Map<PeerName, Endpoint>()
  readonly #changes = new Subject<void>()

  /** Emits when `find` may give another result. */
  readonly changes$ = this.#changes.asObservable()

  readonly peers$: Observable<ReadonlySet<PeerName>> = this.#published.pipe(
    map((published) => new Set(published.keys())),
    distinctUntilChanged((a, b) => a.size === b.size && [...a].every((peer) => b.has(peer))),
  )

  constructor(private readonly gossip: Pick<Gossip, 'peers'>) {}

  /** The endpoints of the live peers, according to gossip. */
  get published(): ReadonlyMap<PeerName, Endpoint> {
    return this.#published.value
  }

  find(peer: PeerName): Endpoint | undefined {
    return this.#callers.get(peer) ?? this.published.get(peer)
  }

  /** Whether the peer has left or failed. An unknown peer is not gone: it may just have joined. */
  isGone(peer: PeerName): boolean {
    return this.find(peer) === undefined && (this.gossip.peers.get(peer)?.status ?? 'alive') !== 'alive'
  }

  /** Takes what the live peers publish under {@link endpointKey}. */
  update(values: ReadonlyMap<PeerName, unknown>): void {
    const { peers } = this.gossip
    const published = new Map<PeerName, Endpoint>()
    for (const [peer, value] of values) {
      const endpoint = readEndpoint({ ...(value as object), host: peers.get(peer)?.address.host })
      if (endpoint === undefined) continue
      published.set(peer, endpoint)
      if (endpoint.run !== this.published.get(peer)?.run) this.#callers.delete(peer)
    }
    this.#published.next(published)
    this.#changes.next()
  }

  /** A peer sends from this endpoint. It counts until gossip has news about the peer, or the connection closes. */
  addCaller(peer: PeerName, endpoint: Endpoint): void {
    if (endpoint.run === this.published.get(peer)?.run) this.#callers.delete(peer)
    else this.#callers.set(peer, endpoint)
    this.#changes.next()
  }

  removeCaller(peer: PeerName, endpoint: Endpoint): void {
    if (this.#callers.get(peer) !== endpoint) return
    this.#callers.delete(peer)
    this.#changes.next()
  }

  close(): void {
    this.#published.next(new Map())
    this.#published.complete()
    this.#changes.complete()
  }
}
