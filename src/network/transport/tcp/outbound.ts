import { type Either, isLeft, isRight, left } from 'fp-ts/lib/Either.js'
import { type Address, formatAddress } from '../../../core/lib/address.js'
import { isHandshakeRefusal } from '../../../core/protocol/codec.js'
import type { Message } from '../../../core/protocol/message.js'
import { withoutMapping } from '../ip.js'
import type { Route, TransportProblem, WireError } from '../transport.js'
import type { Context } from './context.js'
import { dial, type Dialled, type DialFailure, ignoreError } from './dial.js'
import { End } from './connection-base.js'
import { CertificateError, HandshakeTimeout } from './tls/tls-client.js'
import type { Tls } from './tls/tls.js'

const maxWaitingMessages = 1024

/** A connection that this node opens. It queues messages until it is established. */
export class Outbound extends End {
  /** Cancels the connection attempt; `undefined` afterwards. */
  #dialling: AbortController | undefined = new AbortController()
  /** Not encoded yet, because the keys of the node may change before the connection is established. */
  #waiting: Message[] = []
  #endWhenSent = false
  protected from: string

  constructor(
    to: Address,
    readonly address: string,
    private readonly route: Route,
    context: Context,
    private readonly owner: {
      /** The connection sends no further messages. */
      readonly forget: (outbound: Outbound) => void
      /** The socket is closed. */
      readonly left: (outbound: Outbound) => void
      /** The connection is established. */
      readonly connected: (outbound: Outbound) => void
      /** Whether it stays open although it is idle. */
      readonly isKept: (outbound: Outbound) => boolean
    },
  ) {
    super(context)
    this.from = address
    const { signal } = this.#dialling as AbortController
    void dial(to, context.names, context.options, signal).then((result) => {
      if (isLeft(result)) this.#failed(result.left, signal.aborted)
      else if (context.tls === undefined) this.#connected(result.right, to, signal.aborted)
      else void this.#secure(context.tls, result.right, to, signal)
    })
  }

  /** Whether it can be closed without losing a message. */
  get disposable(): boolean {
    return this.connection?.drained ?? false
  }

  send(message: Message): void {
    if (this.connection !== undefined) this.write(message)
    else if (this.#waiting.length < maxWaitingMessages) this.#waiting.push(message)
    else this.problem('slow-reader', `not connected yet, and ${maxWaitingMessages} messages wait`)
  }

  /**
   * A connection to a seed closes after its one exchange. If each stayed open until it is idle, the nodes that start together on one
   * machine would soon reach the seed's limit of connections per host.
   */
  override received(content: Either<WireError, Message>): void {
    super.received(content)
    const isHandshake = isRight(content) && isHandshakeRefusal(content.right)
    if (this.route === 'new' && !isHandshake) setImmediate(() => this.end('listening'))
  }

  override end(how: 'listening' | 'muted'): void {
    if (this.connection === undefined) this.#endWhenSent = true
    else super.end(how)
  }

  override destroy(): void {
    this.#dialling?.abort()
    super.destroy()
  }

  problem(kind: TransportProblem['kind'], detail: string, refused = false): void {
    this.context.streams.report({ kind, address: this.address, outbound: true, refused, detail })
  }

  unusable(): void {
    this.owner.forget(this)
  }

  isKept(): boolean {
    return this.owner.isKept(this)
  }

  override closed(): void {
    super.closed()
    this.owner.left(this)
  }

  async #secure(tls: Tls, { socket, host }: Dialled, to: Address, signal: AbortSignal): Promise<void> {
    const result = await tls.client.secure(socket, this.context.options.connectTimeoutMs, signal)
    if (isLeft(result)) {
      const detail = result.left.message
      if (result.left instanceof CertificateError) this.received(left({ kind: 'not-admitted', detail }))
      const kind = result.left instanceof HandshakeTimeout ? 'stalled' : 'unreachable'
      this.#failed({ kind, refused: false, detail }, signal.aborted)
      return
    }
    this.certificate = result.right.certificate
    this.#connected({ socket: result.right.socket, host }, to, signal.aborted)
  }

  #connected({ socket, host }: Dialled, to: Address, givenUp: boolean): void {
    const waiting = this.#waiting
    const connection = this.attach(socket, false)
    socket.off('error', ignoreError)
    if (host !== to.host) this.from = formatAddress({ host: withoutMapping(host), port: to.port })
    this.#dialling = undefined
    this.owner.connected(this)
    this.#waiting = nothing
    if (givenUp) {
      connection.destroy()
      return
    }
    for (const message of waiting) {
      if (socket.writableLength <= this.context.options.maxQueuedBytes) this.write(message)
      else this.problem('slow-reader', 'too many bytes waited for the connection')
    }
    if (this.#endWhenSent) connection.end('muted')
  }

  #failed({ kind, refused, detail }: DialFailure, givenUp: boolean): void {
    this.unusable()
    if (!givenUp) this.problem(kind, detail, refused)
    this.closed()
  }
}

const nothing: Message[] = []
