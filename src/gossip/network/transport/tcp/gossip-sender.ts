import { left } from 'fp-ts/lib/Either.js'
import { noop } from 'rxjs'
import { type Address, formatAddress, isDialable } from '../../../../lib/pure/address.js'
import type { Message } from '../../../core/state/messages/message.js'
import { lastDigestOf } from '../../security/session.js'
import type { Received, Route, Sessions, TransportProblem } from '../transport.js'
import { ConnectionPool, type Pooled } from './connection-pool.js'
import type { TcpConnection } from './connection.js'
import type { DialFailure } from './dial.js'
import { GossipConnection } from './gossip-connection.js'
import type { TcpPort } from './tcp-port.js'
import { setIoTimeout } from './timeouts.js'

const maxWaitingMessages = 1024

interface SenderContext {
  readonly port: TcpPort
  readonly sessions: Sessions
  readonly emit: (received: Received) => void
  readonly pool: ConnectionPool<Outbound>
}

/** Sends gossip, and opens the connections for it. */
export class GossipSender {
  readonly #context: SenderContext

  constructor(port: TcpPort, sessions: Sessions, emit: (received: Received) => void) {
    this.#context = { port, sessions, emit, pool: new ConnectionPool(port.options) }
  }

  send(to: Address, message: Message, route: Route): void {
    const pooled = this.#context.pool.use(formatAddress(to), route, performance.now())
    if (pooled === undefined) new Outbound(this.#context, to, route).open(message)
    else pooled.send(message)
  }
}

/** One connection that this node opens, from the dial to the close. The pool decides how long it stays. */
class Outbound implements Pooled {
  readonly address: string
  /** The messages that wait for the dial and for the TLS handshake. */
  #waiting: Message[] = []
  #gossip: GossipConnection | undefined
  #cancelDial = noop
  #cancelTlsTimeout = noop

  constructor(
    private readonly context: SenderContext,
    private readonly to: Address,
    readonly route: Route,
  ) {
    this.address = formatAddress(to)
  }

  open(first: Message): void {
    const { port, pool } = this.context
    if (!isDialable(this.to)) return this.#report('unreachable', 'not an address that can be dialled')
    const { refusal } = pool.add(this, performance.now())
    if (refusal !== undefined) return this.#report('not-sent', refusal)
    this.#waiting.push(first)
    this.#cancelDial = port.dial(this.to, {
      securing: () => {
        pool.established(this, performance.now())
        this.#awaitTls()
      },
      connected: (connection) => this.#connected(connection),
      failed: (failure) => this.#failed(failure),
    })
  }

  send(message: Message): void {
    if (this.#gossip !== undefined) this.#gossip.send(message)
    else if (this.#waiting.length < maxWaitingMessages) this.#waiting.push(message)
    else this.#report('slow-reader', `not connected yet, and ${maxWaitingMessages} messages wait`)
  }

  isDrained(): boolean {
    return this.#gossip?.isDrained === true
  }

  destroy(): void {
    if (this.#gossip === undefined) this.#cancelDial()
    else this.#gossip.connection.destroy()
  }

  /** Each timeout gives up the messages that wait, but not the place in the queue of a busy peer. */
  #awaitTls(): void {
    const { port, pool } = this.context
    const { connectTimeoutMs } = port.options
    const overdue = (): void => {
      this.#report('stalled', `no TLS handshake in ${connectTimeoutMs} ms`)
      this.#waiting = lastDigestOf(this.#waiting)
      if (pool.isKept(this, true, performance.now())) return this.#awaitTls()
      pool.retire(this)
      this.destroy()
    }
    this.#cancelTlsTimeout = setIoTimeout(connectTimeoutMs, overdue, { keepsAlive: false })
  }

  #connected(connection: TcpConnection): void {
    const { port, pool, sessions } = this.context
    this.#cancelTlsTimeout()
    pool.reached(this.address)
    if (port.tls === undefined) pool.established(this, performance.now())
    else pool.answered(this)
    const gossip = new GossipConnection(connection, sessions, (one) => this.#received(one, connection), this.to)
    this.#gossip = gossip
    connection.use({
      ...gossip.handler,
      received: (line) => {
        pool.answered(this)
        gossip.handler.received(line)
      },
      isKept: (awaitsAnswer) => pool.isKept(this, awaitsAnswer, performance.now()),
      ended: (lost) => {
        if (lost !== undefined && pool.isWatched(this, performance.now())) connection.report('disconnected', lost)
        pool.retire(this)
      },
      closed: () => pool.remove(this),
    })
    // The peer would report a connection that never carries a message.
    if (this.#waiting.length === 0) connection.end('listening')
    for (const message of this.#waiting.splice(0)) gossip.send(message)
  }

  #received(received: Received, connection: TcpConnection): void {
    this.context.pool.received(this.address, received.content)
    this.context.emit(received)
    // A new route serves one exchange. Otherwise a seed would hold a connection for each node that has just started.
    if (this.route === 'new') setImmediate(() => connection.end('listening'))
  }

  #failed({ kind, refused, detail }: DialFailure): void {
    const { pool, emit } = this.context
    this.#cancelTlsTimeout()
    pool.remove(this)
    if (kind === 'certificate')
      emit({ from: this.address, content: left({ kind: 'not-admitted', detail }), reply: () => undefined })
    if (kind !== 'cancelled') this.#report(kind === 'certificate' ? 'unreachable' : kind, detail, refused)
  }

  #report(kind: TransportProblem['kind'], detail: string, refused = false): void {
    this.context.port.report({ kind, address: this.address, outbound: true, refused, detail })
  }
}
