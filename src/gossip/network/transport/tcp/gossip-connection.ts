import { type Either, isRight, left, right } from 'fp-ts/lib/Either.js'
import { EventEmitter } from 'node:events'
import nssocket from 'nssocket'
import type { Address } from '../../../../lib/pure/address.js'
import type { Message } from '../../../core/state/messages/message.js'
import { asBuffer } from '../../../../lib/as-buffer.js'
import { toSlot } from '../../../../lib/schedulers.js'
import { messageOf } from '../../../../lib/show.js'
import type { Encoded, Received, Session, Sessions, WireError } from '../transport.js'
import type { TcpConnection, ConnectionHandler } from './connection.js'
import { isBinary } from './frame.js'
import { emptyLine, KeepAlive } from './keep-alive.js'

/** The nssocket event of all gossip. A line is `["grapevine",{...}]`, or `["grapevine","base64"]` for a record. */
const event = ['grapevine'] as const
const prefix = `["${event[0]}",`

/** The longest line that can contain a valid message. */
export const maxLineBytes = ({ maxFrameBytes }: Sessions): number =>
  `${prefix}""]\n`.length + 4 * Math.ceil(maxFrameBytes / 3)

/** JSON text stays as it is. The default encoder of nssocket would encode it a second time, as a string. */
export const toLine = (message: Encoded): string =>
  typeof message === 'string' ? `${prefix}${message}]` : `${prefix}"${asBuffer(message).toString('base64')}"]`

/** Extracts the message from a line without parsing it. */
export const fromLine = (line: string): Either<WireError, Encoded> => {
  const payload = line.slice(prefix.length, -1)
  if (!line.startsWith(prefix) || !line.endsWith(']') || payload === '') return left(notGossip)
  return right(payload.startsWith('"') ? Buffer.from(payload.slice(1, -1), 'base64') : payload)
}

const notGossip: WireError = { kind: 'wrong-shape', detail: `a line that is not ${prefix} message]` }

const nssocketOptions: nssocket.NsSocketOptions<Encoded, Either<WireError, Encoded>> = {
  type: 'tcp4',
  connected: true,
  encode: ([, message]) => toLine(message),
  // The event is fixed, so that a sender cannot choose which listeners run.
  decode: (line) => [event[0], fromLine(line)],
}

/** After so many bytes a connection waits for the next turn of the event loop. Node would read up to 2 MB in one turn. */
const bytesPerTurn = 65_536

/** Gossip over one connection. An `NsSocket` sends and receives each frame of its session. */
export class GossipConnection {
  readonly handler: ConnectionHandler
  readonly #session: Session
  /** Only the side that has accepted the connection has one. */
  readonly #keepAlive: KeepAlive | undefined
  #bytesSincePause = 0

  constructor(
    readonly connection: TcpConnection,
    sessions: Sessions,
    private readonly emit: (received: Received) => void,
    dialled?: Address,
  ) {
    const { options } = connection.context
    if (dialled === undefined) this.#keepAlive = new KeepAlive(options.idleTimeoutMs, (ms) => this.#answerIn(ms))
    // nssocket sees only complete lines within the size limit. Errors and closing stay with `TcpConnection`.
    const socket = Object.assign(new EventEmitter(), { write: (line: Buffer) => this.#write(line) })
    const lines = new nssocket.NsSocket(socket, nssocketOptions)
    this.#session = sessions.open({
      dialled,
      write: (frame) => lines.send(event, frame),
      received: (content) => this.#take(content),
      close: () => connection.end('muted'),
    })
    lines.data(event, (frame) => (isRight(frame) ? this.#session.receive(frame.right) : this.#refuse(frame.left)))
    this.handler = {
      maxFrameBytes: maxLineBytes(sessions),
      idleTimeoutMs: options[dialled === undefined ? 'inboundIdleTimeoutMs' : 'idleTimeoutMs'],
      received: (line) => {
        const isKeepAlive = dialled !== undefined && line.length === emptyLine.length
        if (!isBinary(line) && line.length > prefix.length) socket.emit('data', line)
        else if (!isKeepAlive) return this.#refuse(notGossip)
        this.#bytesSincePause += line.length
        if (this.#bytesSincePause >= bytesPerTurn) this.#pauseForThisTurn()
      },
      waitsLonger: () => this.#session.dropWaiting(),
      stop: () => this.#session.end(),
      closed: () => this.#keepAlive?.cancel(),
    }
  }

  get isDrained(): boolean {
    return this.#session.waitingBytes + this.connection.socket.stream.writableLength === 0
  }

  readonly send = (message: Message): void => {
    const { connection } = this
    const { waitingBytes } = this.#session
    try {
      if (waitingBytes <= connection.context.options.maxQueuedBytes) this.#session.send(message)
      else connection.drop('slow-reader', `${waitingBytes} bytes wait for the handshake`)
    } catch (cause) {
      connection.report(cause instanceof RangeError ? 'oversized' : 'not-sent', messageOf(cause))
    }
  }

  readonly #isOpen = (): boolean => this.connection.isOpen

  #write(line: Buffer | string): boolean {
    this.#keepAlive?.cancel()
    return this.connection.write(line)
  }

  #answerIn(ms: number): () => void {
    const timer = setTimeout(() => this.#write(emptyLine), toSlot(ms)).unref()
    return () => clearTimeout(timer)
  }

  #pauseForThisTurn(): void {
    const { stream } = this.connection.socket
    this.#bytesSincePause = 0
    stream.pause()
    setImmediate(() => stream.resume())
  }

  #take(content: Either<WireError, Message>): void {
    const fault = this.connection.socket.certificate?.fault
    if (fault !== undefined) {
      const refusal = { reason: 'certificate', expected: 'a valid certificate', received: fault } as const
      return this.#refuse({ kind: 'not-admitted', detail: fault, refusal })
    }
    this.#keepAlive?.received()
    this.#emit(content)
    if (isRight(content)) this.connection.prove()
  }

  #refuse(error: WireError): void {
    this.#emit(left(error))
    this.connection.end('muted')
  }

  #emit(content: Either<WireError, Message>): void {
    const { remote, dialled = remote, certificate } = this.connection.socket
    this.emit({ from: dialled, remote, content, names: certificate?.names, reply: this.send, isOpen: this.#isOpen })
  }
}
