import { left } from 'fp-ts/lib/Either.js'
import { type Address, formatAddress, isDialable } from '../../../core/lib/address.js'
import { BoundedMap } from '../../../core/lib/bounded-map.js'
import type { Message } from '../../../core/state/messages/message.js'
import type { Received, Route, Sessions, TransportProblem } from '../transport.js'
import type { Connection } from './connection.js'
import type { DialFailure } from './dial.js'
import { GossipConnection } from './gossip-connection.js'
import type { TcpPort } from './tcp-port.js'

/**
 * How many idle connections stay open: the last used ones. A node of a small cluster then rarely opens a new one, which costs more CPU
 * than the messages of several rounds.
 */
export const maxIdle = 8

const maxWaitingMessages = 1024

interface Outbound {
  readonly address: string
  readonly route: Route
  readonly waiting: Message[]
  gossip?: GossipConnection
}

/** The connections that this node opens for gossip. */
export class Pool {
  /** One for each address, used for all its messages. `set` keeps them in order of use, the longest unused first. */
  readonly #byAddress = new BoundedMap<string, Outbound>(Infinity)
  /** Those that take no further messages: used for one exchange with a seed, or closing. */
  readonly #others = new Set<Outbound>()
  readonly #unknown = new UnknownAddresses()

  constructor(
    private readonly port: TcpPort,
    private readonly sessions: Sessions,
    private readonly emit: (received: Received) => void,
  ) {}

  send(to: Address, message: Message, route: Route): void {
    const address = formatAddress(to)
    const outbound = route === 'any' ? this.#byAddress.get(address) : undefined
    if (outbound === undefined) return this.#open(to, { address, route, waiting: [message] })
    this.#byAddress.set(address, outbound)
    if (outbound.gossip !== undefined) outbound.gossip.send(message)
    else if (outbound.waiting.length < maxWaitingMessages) outbound.waiting.push(message)
    else this.#report(address, 'slow-reader', `not connected yet, and ${maxWaitingMessages} messages wait`)
  }

  #open(to: Address, outbound: Outbound): void {
    const { address, route } = outbound
    if (!isDialable(to)) return this.#report(address, 'unreachable', 'not an address that can be dialled')
    const lose = (why: string): void => this.#report(address, 'not-sent', `${why}; the message is lost`)
    if (!this.#unknown.tryAcquire(address)) return lose(`more than ${perSecond} unknown addresses a second`)
    if (!this.#makeRoom()) return lose(`all ${this.port.options.maxOutboundConnections} connections are in use`)
    if (route === 'any') this.#byAddress.set(address, outbound)
    else this.#others.add(outbound)
    this.port.dial(to, {
      connected: (connection) => this.#connected(outbound, connection, to),
      failed: (failure) => this.#failed(outbound, failure),
    })
  }

  /** At the limit this destroys an idle connection. A graceful close would not free its socket in time. */
  #makeRoom(): boolean {
    if (this.#byAddress.size + this.#others.size < this.port.options.maxOutboundConnections) return true
    const idle = [...this.#others, ...this.#byAddress.values()].find(({ gossip }) => gossip?.isDrained)
    idle?.gossip?.connection.destroy()
    return idle !== undefined && this.#others.delete(idle)
  }

  #connected(outbound: Outbound, connection: Connection, to: Address): void {
    const emit = (received: Received): void => {
      this.emit(received)
      // A new route serves one exchange. Otherwise a seed would hold a connection for each node that has just started.
      if (outbound.route === 'new') setImmediate(() => connection.end('listening'))
    }
    const gossip = new GossipConnection(connection, this.sessions, emit, to)
    connection.use({
      ...gossip.handler,
      isKept: () => [...this.#byAddress.values()].slice(-maxIdle).includes(outbound),
      ended: (lost) => {
        if (lost !== undefined) connection.report('disconnected', lost)
        this.#retire(outbound)
      },
      closed: () => this.#others.delete(outbound),
    })
    outbound.gossip = gossip
    this.#unknown.reached(outbound.address)
    for (const message of outbound.waiting.splice(0)) gossip.send(message)
  }

  #failed(outbound: Outbound, { kind, refused, detail }: DialFailure): void {
    const { address } = outbound
    this.#retire(outbound)
    this.#others.delete(outbound)
    if (kind === 'certificate')
      this.emit({ from: address, content: left({ kind: 'not-admitted', detail }), reply: () => undefined })
    if (kind !== 'cancelled') this.#report(address, kind === 'certificate' ? 'unreachable' : kind, detail, refused)
  }

  /** The connection takes no further messages, but counts until its socket is closed. */
  #retire(outbound: Outbound): void {
    if (this.#byAddress.get(outbound.address) === outbound) this.#byAddress.delete(outbound.address)
    this.#others.add(outbound)
  }

  #report(address: string, kind: TransportProblem['kind'], detail: string, refused = false): void {
    this.port.report({ kind, address, outbound: true, refused, detail })
  }
}

/** How many unknown addresses a node may contact at once, and how many more each second. Joining a large cluster takes about 20. */
const burst = 64
const perSecond = 16

/** An unknown address counts once in this time. */
const allowedForMs = 5000

const maxRemembered = 4096

/**
 * Limits how fast a node contacts addresses at which it has never reached anybody. Peers learn addresses from each other: without a limit,
 * somebody who invents peers could make a whole cluster flood a third host.
 */
export class UnknownAddresses {
  readonly #allowedUntilMs = new BoundedMap<string, number>(maxRemembered)
  #tokens = burst
  #refilledMs = performance.now()

  /** Whether a message may go to that address now. */
  tryAcquire(address: string): boolean {
    const nowMs = performance.now()
    if (nowMs < (this.#allowedUntilMs.get(address) ?? -Infinity)) return true
    this.#tokens = Math.min(burst, this.#tokens + ((nowMs - this.#refilledMs) / 1000) * perSecond)
    this.#refilledMs = nowMs
    if (this.#tokens < 1) return false
    this.#tokens -= 1
    this.#allowedUntilMs.set(address, nowMs + allowedForMs)
    return true
  }

  /** A node answered at that address. */
  reached(address: string): void {
    this.#allowedUntilMs.set(address, Infinity)
  }
}
