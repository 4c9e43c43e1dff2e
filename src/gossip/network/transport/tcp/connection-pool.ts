import { isRight } from 'fp-ts/lib/Either.js'
import { BoundedMap } from '../../../../lib/pure/bounded-map.js'
import type { Received, Route } from '../transport.js'
import type { NssocketTransportOptions } from './options.js'

/**
 * How many idle connections stay open: the last used ones. A node of a small cluster then rarely opens a new one, which costs more CPU
 * than the messages of several rounds.
 */
const maxIdle = 8

export interface Pooled {
  readonly address: string
  readonly route: Route
  /** It is drained if it is established, and no message waits to be written. */
  readonly gossip?: { readonly isDrained: boolean; destroy(): void }
}

/** The connections that a node opens for gossip, and their limits. It does no I/O, so the simulator uses it, too. */
export class ConnectionPool<Connection extends Pooled> {
  /** One for each address, used for all its messages. `set` keeps them in order of use, the longest unused first. */
  readonly #byAddress = new BoundedMap<string, Connection>(Infinity)
  /** Those that take no further messages: used for one exchange with a seed, or closing. */
  readonly #others = new Set<Connection>()
  readonly #unknown: UnknownAddresses

  constructor(private readonly limits: Pick<NssocketTransportOptions, 'maxOutboundConnections'>) {
    // Dials that never connect must leave room for the connections to peers.
    this.#unknown = new UnknownAddresses(Math.max(minBurst, limits.maxOutboundConnections / 2))
  }

  /** The connection for a message, unless that needs a new one. */
  use(address: string, route: Route): Connection | undefined {
    const connection = route === 'any' ? this.#byAddress.get(address) : undefined
    if (connection !== undefined) this.#byAddress.set(address, connection)
    return connection
  }

  /** Adds a connection that is about to be dialled, or says which limit forbids it. */
  add(connection: Connection, nowMs: number): { readonly refusal?: string } {
    const { address, route } = connection
    const refuse = (why: string) => ({ refusal: `${why}; the message is lost` })
    if (!this.#unknown.tryAcquire(address, nowMs)) return refuse(`more than ${perSecond} unknown addresses a second`)
    if (!this.#makeRoom()) return refuse(`all ${this.limits.maxOutboundConnections} connections are in use`)
    if (route === 'any') this.#byAddress.set(address, connection)
    else this.#others.add(connection)
    return {}
  }

  reached(address: string): void {
    this.#unknown.reached(address)
  }

  /** Only a reply shows that the address belongs to a member. Any host may accept a connection, and any cluster may send a refusal. */
  received(address: string, content: Received['content']): void {
    if (isRight(content) && content.right.type === 'reply') this.#unknown.refund(address)
  }

  /** Whether the connection stays open while it is idle. */
  isKept(connection: Connection): boolean {
    return [...this.#byAddress.values()].slice(-maxIdle).includes(connection)
  }

  /** The connection takes no further messages, but counts until it is removed. */
  retire(connection: Connection): void {
    this.remove(connection)
    this.#others.add(connection)
  }

  remove(connection: Connection): void {
    if (this.#byAddress.get(connection.address) === connection) this.#byAddress.delete(connection.address)
    this.#others.delete(connection)
  }

  /** At the limit this destroys an idle connection. A graceful close would not free its socket in time. */
  #makeRoom(): boolean {
    if (this.#byAddress.size + this.#others.size < this.limits.maxOutboundConnections) return true
    const idle = [...this.#others, ...this.#byAddress.values()].find(({ gossip }) => gossip?.isDrained)
    if (idle === undefined) return false
    idle.gossip?.destroy() // its owner retires it
    this.#others.delete(idle)
    return true
  }
}

/** A node without features contacts about 20 unknown addresses when it joins a large cluster. */
const minBurst = 64
/** How many further unknown addresses a node may contact in each second after a burst. */
const perSecond = 16

/** An unknown address counts once in this time. */
const allowedForMs = 5000

const maxRemembered = 4096

/**
 * Limits how fast a node contacts addresses at which it has never reached anybody. Peers learn addresses from each other: without a limit,
 * somebody who invents peers could make a whole cluster flood a third host.
 */
class UnknownAddresses {
  readonly #allowedUntilMs = new BoundedMap<string, number>(maxRemembered)
  readonly #charged = new BoundedMap<string, true>(maxRemembered)
  #tokens = 0
  #refilledMs = -Infinity

  /** @param burst How many it may contact at once. */
  constructor(private readonly burst: number) {}

  tryAcquire(address: string, nowMs: number): boolean {
    if (nowMs < (this.#allowedUntilMs.get(address) ?? -Infinity)) return true
    this.#tokens = Math.min(this.burst, this.#tokens + ((nowMs - this.#refilledMs) / 1000) * perSecond)
    this.#refilledMs = nowMs
    if (this.#tokens < 1) return false
    this.#tokens -= 1
    this.#charged.set(address, true)
    this.#allowedUntilMs.set(address, nowMs + allowedForMs)
    return true
  }

  reached(address: string): void {
    this.#allowedUntilMs.set(address, Infinity)
  }

  /** A member is no third host, so the features of a new node can greet any number of them. */
  refund(address: string): void {
    if (this.#charged.delete(address)) this.#tokens += 1
  }
}
