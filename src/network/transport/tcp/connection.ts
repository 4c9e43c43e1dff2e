import { type Either, isLeft, right } from 'fp-ts/lib/Either.js'
import type { Socket } from 'node:net'
import type { Message } from '../../../core/protocol/message.js'
import { decodeReceived } from '../decode-received.js'
import type { Encoded, TransportProblem, WireError } from '../transport.js'
import type { Context } from './context.js'
import { dispatchLine, type LineReader } from './dispatch.js'
import { framed, frameOverheadBytes } from './frame.js'
import { FrameReader } from './frame-reader.js'
import type { Watched } from './watchdog.js'

/** What a connection tells its owner. */
export interface ConnectionEvents {
  readonly received: (content: Either<WireError, Message>) => void
  readonly problem: (kind: TransportProblem['kind'], detail: string) => void
  /** Called once, when the connection stops sending. */
  readonly unusable: () => void
  /** Called once and last, when the socket is closed. */
  readonly closed: () => void
  /** Whether it stays open although it is idle. */
  readonly isKept: () => boolean
}

type ConnectionContext = Pick<Context, 'codec' | 'options' | 'watchdog'>

/**
 * The most consecutive repeated or misaddressed messages that a connection ignores before it closes. After a restart, a peer
 * addresses the earlier generation until this node has answered its next digest.
 */
const maxIgnored = 64

/** Links a socket to its connection, so that all sockets share their listeners. Closures would take 0.3 KB for each. */
const connection = Symbol('connection')

type Owned = Socket & { [connection]: Connection }

/**
 * A connected socket with its timeouts and size limits. It reports problems and never throws.
 *
 * It is first `open`, then `ending`, then `gone`. While it is ending it sends what is queued, and still receives unless it
 * is muted.
 */
export class Connection implements Watched, LineReader {
  static readonly #listeners = {
    error(this: Owned, error: Error): void {
      this[connection].#failed(error)
    },
    close(this: Owned): void {
      this[connection].#gone()
    },
    readable(this: Owned): void {
      this[connection].#read()
    },
  }

  readonly #socket: Socket
  readonly #context: ConnectionContext
  readonly #events: ConnectionEvents
  /** Exists only while a frame is incomplete, because most connections are idle. */
  #reader: FrameReader | undefined
  #stage: 'open' | 'ending' | 'gone' = 'open'
  #muted = false
  #ignored = 0
  #awaitsFrame = false
  /** An inbound connection must deliver its first message within `stallTimeoutMs`. */
  #awaitsFirstMessage: boolean
  readonly #isDialled: boolean
  readonly #idleTimeoutMs: number
  /** Whether something was sent since the other end was last heard. */
  #awaitsData = false
  dueMs = Infinity

  constructor(socket: Socket, isInbound: boolean, context: ConnectionContext, events: ConnectionEvents) {
    const { inboundIdleTimeoutMs, idleTimeoutMs } = context.options
    this.#socket = socket
    this.#context = context
    this.#events = events
    this.#awaitsFirstMessage = isInbound
    this.#isDialled = !isInbound
    this.#idleTimeoutMs = isInbound ? inboundIdleTimeoutMs : idleTimeoutMs

    Object.assign(socket, { [connection]: this })
    for (const [event, listener] of Object.entries(Connection.#listeners)) socket.on(event, listener)

    if (isInbound) this.#startStallTimeout()
    else this.#startIdleTimeout()
  }

  /** Whether nothing waits to be sent. */
  get drained(): boolean {
    return this.#socket.writableLength === 0
  }

  /** Sends a message unless the connection is closing. Closes the connection if the peer leaves too many bytes unread. */
  send(message: Encoded): void {
    if (this.#stage !== 'open') return
    this.#awaitsData = true
    if (this.dueMs === Infinity) this.#startIdleTimeout()
    const waiting = this.#socket.writableLength
    if (waiting > this.#context.options.maxQueuedBytes) {
      this.#events.problem('slow-reader', `${waiting} bytes wait unread`)
      this.destroy()
      return
    }
    this.#socket.write(framed(message))
  }

  /** Closes after the queued messages are sent. `muted` ignores the messages that still arrive. */
  end(how: 'listening' | 'muted'): void {
    if (how === 'muted') this.#muted = true
    if (this.#stage !== 'open') return
    this.#stage = 'ending'
    this.#events.unusable()
    this.#socket.end()
    this.#dueIn(this.#context.options.lingerMs)
  }

  /** Closes at once. */
  destroy(): void {
    if (this.#stage === 'gone') return
    const wasOpen = this.#stage === 'open'
    this.#stage = 'gone'
    this.#muted = true
    this.dueMs = Infinity
    this.#socket.destroy()
    if (wasOpen) this.#events.unusable()
  }

  /** Handles the content of a received frame. */
  line(message: Either<WireError, Encoded>): void {
    if (this.#muted) return
    const content = decodeReceived(this.#context.codec, message)
    this.#events.received(content)
    if (!isLeft(content)) this.#ignored = 0
    // The refusal is already queued. Further frames of this sender are ignored.
    else if (content.left.kind !== 'possible-replay' || ++this.#ignored > maxIgnored) this.end('muted')
  }

  overdue(): void {
    this.dueMs = Infinity
    if (this.#stage === 'ending') this.destroy()
    else if (this.#awaitsFrame) this.#stalled()
    // A peer that has not answered may have vanished. One that was not asked anything may stay connected.
    else if (this.#awaitsData || !this.#events.isKept()) this.end('listening')
  }

  /**
   * A muted connection discards what it reads. Closing a socket with unread data sends a reset, which can overtake the last
   * message.
   */
  #read(): void {
    const chunk = this.#socket.read() as Buffer | null
    // A stream signals its end with a `readable` event without data.
    if (chunk === null) this.#ended()
    else if (!this.#muted) this.#take(chunk)
  }

  #take(chunk: Buffer): void {
    this.#awaitsData = false
    const { codec } = this.#context
    const begun = this.#reader
    const reader = begun ?? new FrameReader(codec.maxMessageBytes + frameOverheadBytes)
    const { completed } = reader
    if (!reader.take(chunk, (frame) => this.#dispatch(frame))) {
      this.#events.problem('oversized', `a message longer than ${codec.maxMessageBytes} bytes`)
      this.destroy()
      return
    }
    const isOneComplete = reader.completed > completed
    if (isOneComplete) this.#awaitsFirstMessage = false
    this.#reader = reader.pendingBytes > 0 ? reader : undefined
    if (this.#stage !== 'open') return
    if (this.#reader === undefined) this.#startIdleTimeout()
    // The timeout starts with the first byte of a message. Otherwise a sender could hold the socket with one byte now and then.
    else if (isOneComplete || (begun === undefined && !this.#awaitsFirstMessage)) this.#startStallTimeout()
  }

  /** Returns whether to read on. One invalid frame is enough, because a chunk may contain thousands. */
  #dispatch(frame: string | Buffer): boolean {
    if (typeof frame === 'string') dispatchLine(frame, this)
    else this.line(right(frame))
    return !this.#muted
  }

  /** The other side has closed. A killed process may leave an incomplete frame, which is discarded. */
  #ended(): void {
    if (this.#stage === 'open' && this.#reader !== undefined) {
      this.#events.problem('stalled', 'the connection ended within a message')
    }
    this.#reportDisconnected()
    this.end('listening')
  }

  /** A reset between two messages is no error: a peer that stops resets each connection on which it has unread data. */
  #failed({ code, message }: NodeJS.ErrnoException): void {
    const isClosedByPeer = (code === 'ECONNRESET' || code === 'EPIPE') && this.#reader === undefined
    if (this.#stage === 'open' && !isClosedByPeer) this.#events.problem('socket-error', message)
    this.#reportDisconnected()
    this.destroy()
  }

  /** Only the side that dialled knows who is at the other end. */
  #reportDisconnected(): void {
    if (this.#stage !== 'open' || !this.#isDialled) return
    this.#events.problem('disconnected', 'the other side closed the connection')
  }

  #gone(): void {
    this.destroy()
    this.#events.closed()
  }

  #stalled(): void {
    const complaint = this.#reader === undefined ? 'connected, and silent' : 'no end of a message'
    this.#events.problem('stalled', `${complaint} for ${this.#context.options.stallTimeoutMs} ms`)
    this.destroy()
  }

  #startIdleTimeout(): void {
    this.#awaitsFrame = false
    this.#dueIn(this.#idleTimeoutMs)
  }

  #startStallTimeout(): void {
    this.#awaitsFrame = true
    this.#dueIn(this.#context.options.stallTimeoutMs)
  }

  #dueIn(ms: number): void {
    this.dueMs = performance.now() + ms
    this.#context.watchdog.expect(this.dueMs)
  }
}
