import { chain, type Either, isLeft, isRight, left, right } from 'fp-ts/lib/Either.js'
import { pipe } from 'fp-ts/lib/function.js'
import { EventEmitter } from 'node:events'
import nssocket from 'nssocket'
import type { Message } from '../../../core/protocol/message.js'
import { messageOf } from '../../../lib/show.js'
import type { Codec, Encoded, Received, WireError } from '../transport.js'
import type { Connection } from './connection.js'
import { isBinary } from './frame.js'

/** The nssocket event of all gossip. A line is `["grapevine",{...}]`, or `["grapevine","base64"]` if the message is encrypted. */
const event = ['grapevine'] as const
const prefix = `["${event[0]}",`

/** The longest line that can contain a valid message. */
export const maxLineBytes = ({ maxMessageBytes }: Codec): number =>
  `${prefix}""]\n`.length + 4 * Math.ceil(maxMessageBytes / 3)

/** JSON text stays as it is. The default encoder of nssocket would encode it a second time, as a string. */
export const toLine = (message: Encoded): string =>
  typeof message === 'string' ? `${prefix}${message}]` : `${prefix}"${Buffer.from(message).toString('base64')}"]`

/** Extracts the message from a line without parsing it. */
export const fromLine = (line: string): Either<WireError, Encoded> => {
  const payload = line.slice(prefix.length, -1)
  if (!line.startsWith(prefix) || !line.endsWith(']') || payload === '') return notGossip
  return right(payload.startsWith('"') ? Buffer.from(payload.slice(1, -1), 'base64') : payload)
}

const notGossip = left<WireError>({ kind: 'wrong-shape', detail: `a line that is not ${prefix} message]` })

const nssocketOptions: nssocket.NsSocketOptions<Encoded, Either<WireError, Encoded>> = {
  type: 'tcp4',
  connected: true,
  encode: ([, message]) => toLine(message),
  // The event is fixed, so that a sender cannot choose which listeners run.
  decode: (line) => [event[0], fromLine(line)],
}

/** The socket as nssocket sees it. It emits only complete lines within the size limit. Errors and closing stay with `Connection`. */
class GuardedSocket extends EventEmitter {
  constructor(private readonly connection: Connection) {
    super()
  }

  write(line: Buffer): void {
    this.connection.write(line)
  }
}

/** Healthy peers cause these errors, too: they address an earlier generation of this node, or they run a later release. */
export const tolerated: readonly WireError['kind'][] = ['possible-replay', 'unknown-type', 'unknown-version']

/** The connection closes after this many of them in a row. */
const maxTolerated = 64

/** Gossip over one connection. An `NsSocket` sends and receives each message. */
export class GossipConnection {
  readonly #socket: GuardedSocket
  readonly #nssocket: nssocket.NsSocket<Encoded, Either<WireError, Encoded>>
  readonly #queued: Encoded[] = []
  #toleratedInARow = 0

  constructor(
    readonly connection: Connection,
    private readonly codec: Codec,
    private readonly emit: (received: Received) => void,
  ) {
    this.#socket = new GuardedSocket(connection)
    this.#nssocket = new nssocket.NsSocket(this.#socket, nssocketOptions)
    this.#nssocket.data(event, (encoded) => this.#take(encoded))
  }

  /** Whether nothing waits to be sent. */
  get isDrained(): boolean {
    return this.#queued.length === 0 && this.connection.socket.stream.writableLength === 0
  }

  /** Takes a frame from the connection. */
  readonly received = (frame: Buffer): void => {
    if (isBinary(frame) || frame.length <= prefix.length) this.#take(notGossip)
    else this.#socket.emit('data', frame)
  }

  /** Sends a message unless it is too long. The receiver would close the connection because of it, and lose other messages. */
  readonly send = (message: Message): void => {
    const { codec, connection } = this
    try {
      const encoded = codec.encode(message)
      const bytes = Buffer.byteLength(encoded)
      if (bytes <= codec.maxMessageBytes) this.#enqueue(encoded)
      else
        connection.report('oversized', `a message of ${bytes} bytes is not sent; ${codec.maxMessageBytes} are allowed`)
    } catch (cause) {
      connection.report('not-sent', messageOf(cause))
    }
  }

  /** Writes the messages of this turn now. */
  readonly flush = (): void => {
    try {
      for (const encoded of this.#queued.splice(0)) this.#nssocket.send(event, encoded)
    } catch (cause) {
      this.connection.report('not-sent', messageOf(cause))
    }
  }

  /**
   * nssocket calls the deprecated `Buffer()`, for which Node inspects the call stack. Below the RxJS operators of a node, that doubles
   * the cost of its `send`. A microtask starts with an empty stack. Only the build of the package replaces that call.
   */
  #enqueue(encoded: Encoded): void {
    if (this.#queued.push(encoded) === 1) void Promise.resolve().then(this.flush)
  }

  #take(encoded: Either<WireError, Encoded>): void {
    const { codec, connection } = this
    if (isRight(encoded) && Buffer.byteLength(encoded.right) > codec.maxMessageBytes) {
      return connection.drop('oversized', `a message longer than ${codec.maxMessageBytes} bytes`)
    }
    const { remote, certificate } = connection.socket
    const fault = certificate?.fault
    const content = fault === undefined ? pipe(encoded, chain(codec.decode)) : left(certificateError(fault))
    this.emit({ from: remote, content, names: certificate?.names, reply: this.send })
    if (isLeft(content)) {
      // A subscriber has already queued its refusal.
      if (!tolerated.includes(content.left.kind) || ++this.#toleratedInARow > maxTolerated) connection.end('muted')
    } else {
      this.#toleratedInARow = 0
      connection.prove()
    }
  }
}

const certificateError = (fault: string): WireError => ({
  kind: 'not-admitted',
  detail: fault,
  refusal: { reason: 'certificate', expected: 'a valid certificate', received: fault },
})
