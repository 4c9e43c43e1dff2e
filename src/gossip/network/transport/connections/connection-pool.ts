import { isRight } from 'fp-ts/lib/Either.js'
import { BoundedMap } from '../../../../lib/pure/bounded-map.js'
import type { Received, Route } from '../transport.js'
import type { PortLimits } from './port.js'
import { QueuedConnections } from './queued-connections.js'
import { minBurst, perSecond, UnknownAddresses } from './unknown-addresses.js'

/** How many idle connections are watched: the last used ones. So a node of a small cluster sees each crash at once. */
const maxWatched = 8

export interface Pooled {
  readonly address: string
  readonly route: Route
  /** Whether it is established, and no message waits to be written. */
  readonly isDrained: () => boolean
  /** Closes it at once. */
  readonly destroy: () => void
}

type Limits = Pick<PortLimits, 'maxOutboundConnections' | 'idleTimeoutMs' | 'inboundIdleTimeoutMs'>

/** The connections that a node opens for gossip: how many, and for how long. */
export class ConnectionPool<Connection extends Pooled> {
  /** One for each address, used for all its messages. `set` keeps them in order of use, the longest unused first. */
  readonly #byAddress = new BoundedMap<string, Connection>(Infinity)
  /** Each serves one exchange with a seed, or one probe. */
  readonly #newRoutes = new Set<Connection>()
  readonly #closing = new Set<Connection>()
  /** When each took its last message. */
  readonly #usedMs = new WeakMap<Connection, number>()
  readonly #queued = new QueuedConnections<Connection>()
  readonly #unknown: UnknownAddresses

  constructor(private readonly limits: Limits) {
    // Dials that never connect must leave room for the connections to peers.
    this.#unknown = new UnknownAddresses(Math.max(minBurst, limits.maxOutboundConnections / 2))
  }

  /** The connection for a message, unless that needs a new one. */
  use(address: string, route: Route, nowMs: number): Connection | undefined {
    const connection = route === 'any' ? this.#byAddress.get(address) : this.#queued.sharedRoute(address, nowMs)
    if (connection !== undefined) this.#markUsed(connection, nowMs)
    return connection
  }

  /** Adds a connection that is about to be dialled, or says which limit forbids it. */
  add(connection: Connection, nowMs: number): { readonly refusal?: string } {
    const refuse = (why: string) => ({ refusal: `${why}; the message is lost` })
    if (!this.#unknown.tryAcquire(connection.address, nowMs))
      return refuse(`more than ${perSecond} unknown addresses a second`)
    if (!this.#makeRoom(nowMs)) return refuse(`all ${this.limits.maxOutboundConnections} connections are in use`)
    this.#markUsed(connection, nowMs)
    return {}
  }

  reached(address: string): void {
    this.#unknown.reached(address)
  }

  /** The other machine has accepted the connection, and queues it for its process. */
  established(connection: Connection, nowMs: number): void {
    this.#queued.add(connection, nowMs)
  }

  /** The other process has sent something: a frame, or its part of the TLS handshake. */
  answered(connection: Connection): void {
    this.#queued.answered(connection)
  }

  /** Only a reply shows that the address belongs to a member. Any host may accept a connection, and any cluster may send a refusal. */
  received(address: string, content: Received['content']): void {
    if (isRight(content) && content.right.type === 'reply') this.#unknown.refund(address)
  }

  /**
   * Whether the connection stays open although nothing has arrived in time. An answered one waits for the next message, until the peer
   * closes it. An unanswered one may be stuck, and stays only to keep its place in the queue of a busy peer.
   */
  isKept(connection: Connection, awaitsAnswer: boolean, nowMs: number): boolean {
    if (!awaitsAnswer) return connection.route === 'any'
    return this.#queued.isQueuedAfter(connection, nowMs - this.limits.inboundIdleTimeoutMs)
  }

  /**
   * Whether the node reports that the other side has closed the connection. The probe that follows opens it again. Peers and proxies close
   * idle connections, so a node that watched all of them would keep reopening them.
   */
  isWatched(connection: Connection, nowMs: number): boolean {
    const isInUse = nowMs - (this.#usedMs.get(connection) ?? -Infinity) < this.limits.idleTimeoutMs
    return isInUse || [...this.#byAddress.values()].slice(-maxWatched).includes(connection)
  }

  /** The connection takes no further messages, but counts until it is removed. */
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
   * At the limit this destroys a connection, because a graceful close would not free its socket in time. A new route may carry a probe, so
   * idle connections go first. An overdue place in a queue goes last, but it must go: hung peers would otherwise fill the pool for minutes.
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
