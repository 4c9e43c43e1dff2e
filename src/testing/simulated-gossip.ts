import { type Either, right } from 'fp-ts/lib/Either.js'
import type { Subscription } from 'rxjs'
import { type Address, formatAddress } from '../core/lib/address.js'
import type { Message } from '../core/state/messages/message.js'
import { nssocketDefaults } from '../network/transport/tcp/options.js'
import type { Encoded, Received, Session, Sessions, WireError } from '../network/transport/transport.js'
import type { Links } from './link.js'
import type { NodeTime } from './node-time.js'
import type { Frame, SimulatedSocket, SocketEvents } from './simulated-socket.js'

/** What a connection for gossip needs of its network. */
export interface GossipNetwork extends Links {
  readonly encodes: boolean
  readonly count: (message: Message, from: Address, to: Address) => number
  readonly intercepted: (frame: Encoded, from: Address, to: Address) => readonly Encoded[]
}

/** What one end of a connection for gossip needs of its transport. */
export interface GossipHandler {
  readonly network: GossipNetwork
  readonly time: NodeTime
  readonly sessions: Sessions
  /** Left out for an inbound connection. */
  readonly dialled?: Address
  /** The connection closes if nothing arrives for this time. */
  readonly idleTimeoutMs: number
  /** Whether it stays open although it is idle. It still closes if the peer has not answered the last message. */
  readonly isKept?: () => boolean
  readonly received: (received: Received) => void
  /** Called once, when the connection takes no more messages. `lost` is the reason, unless this side has closed it. */
  readonly ended: (lost: string | undefined) => void
}

/** Gossip over one end of a simulated connection, with the timeouts of the TCP transport. */
export class SimulatedGossip implements SocketEvents {
  /** The messages that wait for the connection, and their sizes. */
  #waiting: (readonly [Message, number])[] | undefined = []
  #stage: 'open' | 'stops-when-connected' | 'ended' = 'open'
  #awaitsAnswer = false
  #dueMs = Infinity
  #timer: Subscription | undefined
  readonly #session: Session

  constructor(
    private readonly socket: SimulatedSocket,
    private readonly handler: GossipHandler,
  ) {
    this.#session = handler.sessions.open({
      dialled: handler.dialled,
      write: (frame) => this.#writeEncoded(frame),
      received: (content) => this.#emit(content),
      close: () => {
        this.end()
        socket.close()
      },
    })
  }

  /** The connection is established. */
  connected(): this {
    const waiting = this.#waiting ?? []
    this.#waiting = undefined
    this.#postponeTimeout()
    for (const [message, bytes] of waiting) this.#write(message, bytes)
    if (this.#stage === 'stops-when-connected') this.#session.end()
    return this
  }

  readonly send = (message: Message): void => {
    if (this.#stage !== 'open') return
    const bytes = this.handler.network.count(message, this.socket.local, this.socket.remote)
    if (this.#waiting === undefined) this.#write(message, bytes)
    else this.#waiting.push([message, bytes])
  }

  /** The transport closes. The messages that wait for the connection or for its handshake still leave. */
  stop(): void {
    if (this.#waiting === undefined) this.#session.end()
    else if (this.#stage === 'open') this.#stage = 'stops-when-connected'
  }

  /** Closes after the queued messages. Answers are still read for `lingerMs`. */
  end(): void {
    if (this.#stage === 'ended') return
    this.socket.end()
    this.closed(undefined)
    this.#dueMs = this.#nowMs + nssocketDefaults.lingerMs
  }

  received(frame: Frame): void {
    if (this.#stage !== 'ended') this.#postponeTimeout()
    else if (this.#nowMs > this.#dueMs) return this.socket.close()
    this.#awaitsAnswer = false
    if (typeof frame === 'string' || frame instanceof Uint8Array) this.#session.receive(frame)
    else this.#emit(right(frame))
  }

  closed(lost: string | undefined): void {
    if (this.#stage === 'ended') return
    this.#stage = 'ended'
    this.#timer?.unsubscribe()
    this.handler.ended(lost)
  }

  #write(message: Message, bytes: number): void {
    if (this.handler.network.encodes) this.#session.send(message)
    else this.#writeFrame(message, bytes)
  }

  #writeEncoded(written: Encoded): void {
    const { local, remote } = this.socket
    for (const frame of this.handler.network.intercepted(written, local, remote))
      this.#writeFrame(frame, Buffer.byteLength(frame))
  }

  #writeFrame(frame: Frame, bytes: number): void {
    if (this.#stage === 'ended') return
    if (this.#timer === undefined || !this.#awaitsAnswer) this.#postponeTimeout()
    this.#awaitsAnswer = true
    this.socket.write(frame, bytes)
  }

  #emit(content: Either<WireError, Message>): void {
    const { dialled = this.socket.remote, received } = this.handler
    received({ from: formatAddress(dialled), remote: formatAddress(this.socket.remote), content, reply: this.send })
  }

  /** A timer that is running stays, and starts again for the rest of the time when it fires. */
  #postponeTimeout(): void {
    this.#dueMs = this.#nowMs + this.handler.idleTimeoutMs
    if (this.#timer === undefined) this.#startTimer()
  }

  /** It occupies the process only to close the connection. The process then first reads what has arrived meanwhile. */
  #startTimer(): void {
    const { network, time, isKept } = this.handler
    const dueMs = this.#dueMs
    const mustClose = (): boolean => this.#dueMs === dueMs && (this.#awaitsAnswer || isKept?.() !== true)
    const check = (): void => {
      this.#timer = undefined
      if (mustClose()) this.end()
      else if (this.#stage !== 'ended' && this.#dueMs > dueMs) this.#startTimer()
    }
    this.#timer = network.later(() => (mustClose() ? time.whenRunning(check) : check()), dueMs - this.#nowMs)
  }

  get #nowMs(): number {
    return this.handler.network.scheduler.now()
  }
}
