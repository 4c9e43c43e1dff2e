import { left } from 'fp-ts/lib/Either.js'
import { noop } from 'rxjs'
import { type Address, formatAddress, isDialable } from '../../../../lib/pure/address.js'
import type { Message } from '../../../core/state/messages/message.js'
import { lastDigestOf } from '../../security/session.js'
import type { Received, Route, TransportProblem } from '../transport.js'
import { ConnectionPool, type Pooled } from './connection-pool.js'
import type { Connection } from './connection.js'
import { type Framing, GossipConnection } from './gossip-connection.js'
import { GoodbyeReceipts, isGoodbye, type Receipt } from './goodbye-receipts.js'
import type { ConnectionContext, DialEvents, DialFailure } from './port.js'

const maxWaitingMessages = 1024

/** A real or a simulated port. */
interface Port<Frame> extends ConnectionContext {
  readonly dial: (to: Address, events: DialEvents<Connection<Frame>>) => () => void
}

interface SenderContext<Frame> {
  readonly port: Port<Frame>
  readonly framing: Framing<Frame>
  readonly emit: (received: Received) => void
  readonly pool: ConnectionPool<Outbound<Frame>>
}

/** Sends gossip messages, opening connections as needed. */
export class GossipSender<Frame> {
  readonly receipts = new GoodbyeReceipts()
  readonly #context: SenderContext<Frame>

  constructor(port: Port<Frame>, framing: Framing<Frame>, emit: (received: Received) => void) {
    this.#context = { port, framing, emit, pool: new ConnectionPool(port.options) }
  }

  send(to: Address, message: Message, route: Route): void {
    const pooled = this.#context.pool.use(formatAddress(to), route, this.#context.port.time.now())
    const outbound = pooled ?? new Outbound(this.#context, to, route)
    if (isGoodbye(message)) this.receipts.follow(outbound)
    if (pooled === undefined) outbound.open(message)
    else outbound.send(message)
  }
}

/** Manages one outbound connection from dial to close. The pool decides how long it stays open. */
class Outbound<Frame> implements Pooled {
  readonly address: string
  /** Messages queued until the connection and any TLS handshake complete. */
  #waiting: Message[] = []
  #gossip: GossipConnection<Frame> | undefined
  #isRefused = false
  #cancelDial = noop
  #cancelTlsTimeout = noop

  constructor(
    private readonly context: SenderContext<Frame>,
    private readonly to: Address,
    readonly route: Route,
  ) {
    this.address = formatAddress(to)
  }

  get receipt(): Receipt {
    const ending = this.#gossip?.connection.peerEnding
    if (ending === 'closed') return 'read'
    return ending === 'reset' || this.#isRefused ? 'exited' : 'unanswered'
  }

  open(first: Message): void {
    const { port, pool } = this.context
    if (!isDialable(this.to)) return this.#report('unreachable', 'invalid host or port')
    const { refusal } = pool.add(this, port.time.now())
    if (refusal !== undefined) return this.#report('not-sent', refusal)
    this.#waiting.push(first)
    this.#cancelDial = port.dial(this.to, {
      securing: () => {
        pool.established(this, port.time.now())
        this.#awaitTls()
      },
      connected: (connection) => this.#connected(connection),
      failed: (failure) => this.#failed(failure),
    })
  }

  send(message: Message): void {
    if (this.#gossip !== undefined) this.#gossip.send(message)
    else if (this.#waiting.length < maxWaitingMessages) this.#waiting.push(message)
    else this.#report('slow-reader', `not connected yet, and ${maxWaitingMessages} messages are waiting`)
  }

  isDrained(): boolean {
    return this.#gossip?.isDrained === true
  }

  destroy(): void {
    if (this.#gossip === undefined) this.#cancelDial()
    else this.#gossip.connection.destroy()
  }

  /**
   * Applies a timeout to the TLS handshake. Each time the timeout expires, we drop all queued messages except the last
   * digest. The connection stays open to keep its place in a busy peer's accept queue.
   */
  #awaitTls(): void {
    const { port, pool } = this.context
    const { connectTimeoutMs } = port.options
    const overdue = (): void => {
      this.#report('stalled', `no TLS handshake in ${connectTimeoutMs} ms`)
      this.#waiting = lastDigestOf(this.#waiting)
      if (pool.isKept(this, true, port.time.now())) return this.#awaitTls()
      pool.retire(this)
      this.destroy()
    }
    this.#cancelTlsTimeout = port.time.timeout(connectTimeoutMs, overdue)
  }

  #connected(connection: Connection<Frame>): void {
    const { port, pool, framing } = this.context
    this.#cancelTlsTimeout()
    pool.reached(this.address)
    if (connection.otherEnd.certificate === undefined) pool.established(this, port.time.now())
    else pool.answered(this)
    const gossip = new GossipConnection(connection, framing, (one) => this.#received(one, connection), this.to)
    this.#gossip = gossip
    connection.use({
      ...gossip.handler,
      received: (frame) => {
        pool.answered(this)
        gossip.handler.received(frame)
      },
      isKept: (awaitsAnswer) => pool.isKept(this, awaitsAnswer, port.time.now()),
      ended: (lost) => {
        const isReported = lost !== undefined && pool.isWatched(this, port.time.now())
        pool.retire(this) // retire it first: the report may trigger a probe that needs a new connection
        if (isReported) connection.report('disconnected', lost)
      },
      closed: () => pool.remove(this),
    })
    // A slow TLS handshake may have made us drop every queued message. If so, close the connection, or the peer would
    // time out waiting for a first message and report it as stalled.
    if (this.#waiting.length === 0) connection.end('listening')
    for (const message of this.#waiting.splice(0)) gossip.send(message)
  }

  #received(received: Received, connection: Connection<Frame>): void {
    this.context.pool.received(this.address, received.content)
    this.context.emit(received)
    // Close a one-off connection (a `new` route) after one exchange. Otherwise, a seed would hold a connection for
    // every newly started node.
    if (this.route === 'new') this.context.port.time.later(0, () => connection.end('listening'))
  }

  #failed({ kind, refused, detail }: DialFailure): void {
    const { pool, emit } = this.context
    this.#cancelTlsTimeout()
    this.#isRefused = refused
    pool.remove(this)
    if (kind === 'certificate')
      emit({ from: this.address, content: left({ kind: 'not-admitted', detail }), reply: () => undefined })
    if (kind !== 'cancelled') this.#report(kind === 'certificate' ? 'unreachable' : kind, detail, refused)
  }

  #report(kind: TransportProblem['kind'], detail: string, refused = false): void {
    this.context.port.report({ kind, address: this.address, outbound: true, refused, detail })
  }
}
