import { type Observable, Subject } from 'rxjs'
import { left } from 'fp-ts/lib/Either.js'
import { type Address, formatAddress, isAddress, isDialable } from '../../../core/lib/address.js'
import { BindError } from '../../../lib/errors.js'
import type { Overrides } from '../../../lib/arguments.js'
import type { Received, Route, Sessions, Transport, TransportProblem } from '../transport.js'
import { BoundedMap } from '../../../core/lib/bounded-map.js'
import type { Message } from '../../../core/state/messages/message.js'
import { isBinary } from './frame.js'
import { GossipConnection, maxLineBytes } from './gossip-connection.js'
import { completeNssocketOptions, type NssocketTransportOptions } from './options.js'
import { Tls, type TlsCredentials } from './tls.js'
import { TcpPort } from './tcp-port.js'
import type { TcpConnection } from './connection.js'
import type { DialFailure } from './dial.js'

/** Encrypts connections with TLS 1.3. Both sides present certificates. */
export interface TlsOption {
  /** The certificate of this node; an Observable renews it while the node runs. See `docs/guides/security.md`. */
  readonly tls?: TlsCredentials | Observable<TlsCredentials> | undefined
}

/**
 * A transport over TCP, in which nssocket carries each message as one line. Opens nothing before `listen`.
 *
 * `received$` and `problems$` are hot, replay nothing, never error and complete at the end of `close`. An invalid
 * message appears on `received$` as well. A subscriber can answer it synchronously, and then its connection closes.
 *
 * @example
 * const transport = nssocketTransport({ idleTimeoutMs: 30_000 })
 * transport.received$.subscribe(({ from, content }) => console.log(from, content))
 * await transport.listen(sessions, { host: '127.0.0.1', port: 0 })
 */
export const nssocketTransport = (options: Overrides<NssocketTransportOptions> & TlsOption = {}): Transport => {
  const settings = completeNssocketOptions(options)
  const received = new Subject<Received>()
  const problems = new Subject<TransportProblem>()
  // Some problems occur inside `send`. A subscriber that sends at each problem would recurse, so they wait for a later turn.
  const report = (problem: TransportProblem): void => {
    setImmediate(() => problems.next(problem))
  }
  const port = new TcpPort(settings, report, options.tls === undefined ? undefined : new Tls(options.tls))
  /** Exists from the call of `listen` on, unless that fails. */
  let pool: Pool | undefined
  let closing: Promise<void> | undefined

  const listen = async (sessions: Sessions, bind: Address): Promise<Address> => {
    const refusal = (why: string): BindError => new BindError(`cannot listen on ${formatAddress(bind)}: ${why}`)
    if (closing !== undefined) throw refusal('this transport was closed; make a new one')
    if (pool !== undefined) throw refusal('this transport listens already; make another one')
    if (!isAddress(bind)) throw refusal('no host with a port from 0 to 65535')
    const emit = (one: Received): void => received.next(one)
    const stopServing = port.serve({
      maxFirstFrameBytes: maxLineBytes(sessions),
      // Gossip takes every line that no other protocol claims, so that the node reports the invalid ones.
      matches: (frame) => !isBinary(frame),
      accept: (connection) => new GossipConnection(connection, sessions, emit).handler,
    })
    pool = new Pool(port, sessions, emit)
    return port.listen(bind).catch((error: unknown) => {
      stopServing()
      pool = undefined
      throw error
    })
  }

  const close = async (flushMs?: number): Promise<void> => {
    await port.close(flushMs)
    await new Promise((resolve) => setImmediate(resolve)) // after the pending problems
    received.complete()
    problems.complete()
  }

  return {
    isProtected: port.tls !== undefined,
    received$: received.asObservable(),
    problems$: problems.asObservable(),
    listen,
    send: (to, message, route = 'any') => {
      if (closing !== undefined) return
      if (pool !== undefined) return pool.send(to, message, route)
      const detail = 'sent before listening'
      report({ kind: 'unreachable', address: formatAddress(to), outbound: true, refused: false, detail })
    },
    prefetch: (host) => port.names.prefetch(host),
    resolve: (host) => port.names.resolve(host),
    close: (flushMs) => {
      closing ??= close(flushMs)
      return closing
    },
  }
}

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
class Pool {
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
    if (idle === undefined) return false
    idle.gossip?.connection.destroy() // this moves it to `#others`
    this.#others.delete(idle)
    return true
  }

  #connected(outbound: Outbound, connection: TcpConnection, to: Address): void {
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

  reached(address: string): void {
    this.#allowedUntilMs.set(address, Infinity)
  }
}
