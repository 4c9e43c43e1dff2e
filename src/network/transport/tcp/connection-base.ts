import { type Either, left } from 'fp-ts/lib/Either.js'
import type { Socket } from 'node:net'
import type { Message } from '../../../core/protocol/message.js'
import type { Codec, TransportProblem, WireError } from '../transport.js'
import { Connection, type ConnectionEvents } from './connection.js'
import type { Context } from './context.js'
import type { OpenConnection } from './open-connections.js'
import type { PeerCertificate } from './tls/certificate.js'

/** What inbound and outbound connections have in common: they pass messages and problems to the streams of the transport. */
export abstract class End implements ConnectionEvents, OpenConnection {
  protected connection: Connection | undefined
  /** The certificate of the other side; `undefined` without TLS. */
  protected certificate: PeerCertificate | undefined

  constructor(protected readonly context: Context) {
    context.open.add(this)
  }

  /** The remote `host:port`. */
  protected abstract readonly from: string

  abstract problem(kind: TransportProblem['kind'], detail: string): void
  abstract unusable(): void
  abstract isKept(): boolean

  closed(): void {
    this.context.open.delete(this)
  }

  get dueMs(): number {
    return this.connection?.dueMs ?? Infinity
  }

  overdue(): void {
    this.connection?.overdue()
  }

  end(how: 'listening' | 'muted'): void {
    this.connection?.end(how)
  }

  destroy(): void {
    this.connection?.destroy()
  }

  received(content: Either<WireError, Message>): void {
    this.context.streams.receive({
      from: this.from,
      content,
      ...(this.certificate === undefined ? {} : { names: this.certificate.names }),
      reply: (message) => this.write(message),
    })
  }

  /** Starts to use a connected socket. */
  protected attach(socket: Socket, isInbound: boolean): Connection {
    const { context, certificate } = this
    const guarded = certificate === undefined ? context : { ...context, codec: whileValid(certificate, context.codec) }
    return (this.connection = new Connection(socket, isInbound, guarded, this))
  }

  /** Sends a message unless it is too long. The receiver would close the connection because of it, and lose other messages. */
  protected write(message: Message): void {
    const { codec } = this.context
    const encoded = codec.encode(message)
    const bytes = Buffer.byteLength(encoded)
    if (bytes <= codec.maxMessageBytes) this.connection?.send(encoded)
    else this.problem('oversized', `a message of ${bytes} bytes is not sent; ${codec.maxMessageBytes} are allowed`)
  }
}

/** Decodes messages only while the sender's certificate is valid. Otherwise the sender gets the reason. */
const whileValid = (certificate: PeerCertificate, codec: Codec): Codec => ({
  ...codec,
  decode: (data) => {
    const { fault } = certificate
    if (fault === undefined) return codec.decode(data)
    const refusal = { reason: 'certificate', expected: 'a valid one', received: fault } as const
    return left({ kind: 'not-admitted', detail: fault, refusal })
  },
})
