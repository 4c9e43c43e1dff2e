import { type Observable, Subject } from 'rxjs'
import { left } from 'fp-ts/lib/Either.js'
import { type Address, formatAddress, isAddress, isDialable } from '../../../../lib/pure/address.js'
import { BindError } from '../../../../lib/errors.js'
import type { Overrides } from '../../../../lib/arguments.js'
import type { Received, Route, Sessions, Transport, TransportProblem } from '../transport.js'
import type { Message } from '../../../core/state/messages/message.js'
import { ConnectionPool, type Pooled } from './connection-pool.js'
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
  let sender: GossipSender | undefined
  let closing: Promise<void> | undefined

  const listen = async (sessions: Sessions, bind: Address): Promise<Address> => {
    const refusal = (why: string): BindError => new BindError(`cannot listen on ${formatAddress(bind)}: ${why}`)
    if (closing !== undefined) throw refusal('this transport was closed; make a new one')
    if (sender !== undefined) throw refusal('this transport listens already; make another one')
    if (!isAddress(bind)) throw refusal('no host with a port from 0 to 65535')
    const emit = (one: Received): void => received.next(one)
    const stopServing = port.serve({
      maxFirstFrameBytes: maxLineBytes(sessions),
      // Gossip takes every line that no other protocol claims, so that the node reports the invalid ones.
      matches: (frame) => !isBinary(frame),
      accept: (connection) => new GossipConnection(connection, sessions, emit).handler,
    })
    sender = new GossipSender(port, sessions, emit)
    return port.listen(bind).catch((error: unknown) => {
      stopServing()
      sender = undefined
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
      if (sender !== undefined) return sender.send(to, message, route)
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

const maxWaitingMessages = 1024

interface Outbound extends Pooled {
  readonly waiting: Message[]
  gossip?: GossipConnection
}

/** Sends gossip, and opens the connections for it. */
class GossipSender {
  readonly #pool: ConnectionPool<Outbound>

  constructor(
    private readonly port: TcpPort,
    private readonly sessions: Sessions,
    private readonly emit: (received: Received) => void,
  ) {
    this.#pool = new ConnectionPool(port.options)
  }

  send(to: Address, message: Message, route: Route): void {
    const address = formatAddress(to)
    const outbound = this.#pool.use(address, route)
    if (outbound === undefined) return this.#open(to, { address, route, waiting: [message] })
    if (outbound.gossip !== undefined) outbound.gossip.send(message)
    else if (outbound.waiting.length < maxWaitingMessages) outbound.waiting.push(message)
    else this.#report(address, 'slow-reader', `not connected yet, and ${maxWaitingMessages} messages wait`)
  }

  #open(to: Address, outbound: Outbound): void {
    const { address } = outbound
    if (!isDialable(to)) return this.#report(address, 'unreachable', 'not an address that can be dialled')
    const { refusal } = this.#pool.add(outbound, performance.now())
    if (refusal !== undefined) return this.#report(address, 'not-sent', refusal)
    this.port.dial(to, {
      connected: (connection) => this.#connected(outbound, connection, to),
      failed: (failure) => this.#failed(outbound, failure),
    })
  }

  #connected(outbound: Outbound, connection: TcpConnection, to: Address): void {
    const emit = (received: Received): void => {
      this.#pool.received(outbound.address, received.content)
      this.emit(received)
      // A new route serves one exchange. Otherwise a seed would hold a connection for each node that has just started.
      if (outbound.route === 'new') setImmediate(() => connection.end('listening'))
    }
    const gossip = new GossipConnection(connection, this.sessions, emit, to)
    connection.use({
      ...gossip.handler,
      isKept: () => this.#pool.isKept(outbound),
      ended: (lost) => {
        if (lost !== undefined) connection.report('disconnected', lost)
        this.#pool.retire(outbound)
      },
      closed: () => this.#pool.remove(outbound),
    })
    outbound.gossip = gossip
    this.#pool.reached(outbound.address)
    for (const message of outbound.waiting.splice(0)) gossip.send(message)
  }

  #failed(outbound: Outbound, { kind, refused, detail }: DialFailure): void {
    const { address } = outbound
    this.#pool.remove(outbound)
    if (kind === 'certificate')
      this.emit({ from: address, content: left({ kind: 'not-admitted', detail }), reply: () => undefined })
    if (kind !== 'cancelled') this.#report(address, kind === 'certificate' ? 'unreachable' : kind, detail, refused)
  }

  #report(address: string, kind: TransportProblem['kind'], detail: string, refused = false): void {
    this.port.report({ kind, address, outbound: true, refused, detail })
  }
}
