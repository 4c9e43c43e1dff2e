import { isRight } from 'fp-ts/lib/Either.js'
import { BoundedMap } from '../../../../lib/pure/bounded-map.js'
import type { Received, Route } from '../transport.js'
import type { PortLimits } from './port.js'
import { QueuedConnections } from './queued-connections.js'
import { minBurst, perSecond, UnknownAddresses } from './unknown-addresses.js'

/**
 * How many of the most recently used connections report a disconnect even while they're idle. With up to this many
 * peers, that covers every connection, so we notice right away when a peer's process exits.
 */
const maxWatched = 8

export interface Pooled {
  readonly address: string
  readonly route: Route
  /** Whether the connection is established and has nothing left to write. */
  readonly isDrained: () => boolean
  /** Closes the connection immediately. */
  readonly destroy: () => void
}

type Limits = Pick<PortLimits, 'maxOutboundConnections' | 'idleTimeoutMs' | 'inboundIdleTimeoutMs'>

/** Limits how many outbound gossip connections a node has, and how long they stay open. */
export class ConnectionPool<Connection extends Pooled> {
  /** The shared connection for each address. `set` keeps them ordered from least to most recently used. */
  readonly #byAddress = new BoundedMap<string, Connection>(Infinity)
  /** One-off connections, each used for a single probe or seed exchange. */
  readonly #newRoutes = new Set<Connection>()
  readonly #closing = new Set<Connection>()
  /** When each connection was last given a message to send. */
  readonly #usedMs = new WeakMap<Connection, number>()
  readonly #queued = new QueuedConnections<Connection>()
  readonly #unknown: UnknownAddresses

  constructor(private readonly limits: Limits) {
    // Pending dials count toward the connection limit. Scale the burst to half that limit, so dials that never connect
    // don't crowd out the connections to real peers.
    this.#unknown = new UnknownAddresses(Math.max(minBurst, limits.maxOutboundConnections / 2))
  }

  /** Returns the connection to use for a message, or `undefined` if it needs a new one. */
  use(address: string, route: Route, nowMs: number): Connection | undefined {
    const connection = route === 'any' ? this.#byAddress.get(address) : this.#queued.sharedRoute(address, nowMs)
    if (connection !== undefined) this.#markUsed(connection, nowMs)
    return connection
  }

  /** Adds a connection that's about to be dialled, or returns a refusal if that would exceed a limit. */
  add(connection: Connection, nowMs: number): { readonly refusal?: string } {
    const refuse = (why: string) => ({ refusal: `${why}; the message was dropped` })
    if (!this.#unknown.tryAcquire(connection.address, nowMs))
      return refuse(`tried to contact more than ${perSecond} unknown addresses per second`)
    if (!this.#makeRoom(nowMs)) return refuse(`all ${this.limits.maxOutboundConnections} connections are in use`)
    this.#markUsed(connection, nowMs)
    return {}
  }

  reached(address: string): void {
    this.#unknown.reached(address)
  }

  /** Records that the remote machine has accepted the connection and queued it for its process. */
  established(connection: Connection, nowMs: number): void {
    this.#queued.add(connection, nowMs)
  }

  /** Records that the remote process has responded, with a frame or its side of the TLS handshake. */
  answered(connection: Connection): void {
    this.#queued.answered(connection)
  }

  /**
   * Refunds the rate limit token once a reply proves that the address belongs to a member. Only a proper reply counts,
   * because any host can accept a connection and any cluster can send a refusal.
   */
  received(address: string, content: Received['content']): void {
    if (isRight(content) && content.right.type === 'reply') this.#unknown.refund(address)
  }

  /**
   * Whether to keep a connection open after its idle timeout. A shared connection that isn't awaiting an answer stays
   * open until the peer closes it. A connection that is awaiting an answer may be stuck, so we only keep it if it's
   * holding a place in a busy peer's accept queue.
   */
  isKept(connection: Connection, awaitsAnswer: boolean, nowMs: number): boolean {
    if (!awaitsAnswer) return connection.route === 'any'
    return this.#queued.isQueuedAfter(connection, nowMs - this.limits.inboundIdleTimeoutMs)
  }

  /**
   * Whether to report a disconnect when the other side closes this connection. The report triggers a probe, which
   * reconnects. Peers and proxies close idle connections, so watching every connection would mean constantly
   * reconnecting.
   */
  isWatched(connection: Connection, nowMs: number): boolean {
    const isInUse = nowMs - (this.#usedMs.get(connection) ?? -Infinity) < this.limits.idleTimeoutMs
    return isInUse || [...this.#byAddress.values()].slice(-maxWatched).includes(connection)
  }

  /** Stops using a connection for new messages. It counts toward the limit until it's removed. */
  retire(connection: Connection): void {
    this.remove(connection)
    this.#closing.add(connection)
  }

  remove(connection: Connection): void {
    if (this.#byAddress.get(connection.address) === connection) this.#byAddress.delete(connection.address)
    this.#newRoutes.delete(connection)
    this.#closing.delete(connection)
    this.#queued.remove(connection)
  }

  #markUsed(connection: Connection, nowMs: number): void {
    this.#usedMs.set(connection, nowMs)
    if (connection.route === 'any') this.#byAddress.set(connection.address, connection)
    else this.#newRoutes.add(connection)
  }

  /**
   * Evicts a connection if the pool is full. We destroy it, because a graceful close wouldn't free the socket in time.
   * Idle connections are evicted before one-off connections (`new` routes), which may be carrying a probe. As a last
   * resort, we evict an overdue queued connection. Otherwise, hung peers could fill the pool for minutes.
   */
  #makeRoom(nowMs: number): boolean {
    const { maxOutboundConnections, idleTimeoutMs } = this.limits
    if (this.#closing.size + this.#byAddress.size + this.#newRoutes.size < maxOutboundConnections) return true
    const evicted =
      [...this.#closing, ...this.#byAddress.values(), ...this.#newRoutes].find((other) => other.isDrained()) ??
      this.#queued.lastQueuedBy(nowMs - idleTimeoutMs)
    if (evicted === undefined) return false
    evicted.destroy()
    this.remove(evicted)
    return true
  }
}
