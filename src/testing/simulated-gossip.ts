import { type Either, isLeft, right } from 'fp-ts/lib/Either.js'
import type { Subscription } from 'rxjs'
import { type Address, formatAddress } from '../core/lib/address.js'
import type { Message } from '../core/protocol/message.js'
import { tolerated } from '../network/transport/tcp/gossip-connection.js'
import { nssocketDefaults } from '../network/transport/tcp/options.js'
import type { Codec, Encoded, Received, WireError } from '../network/transport/transport.js'
import type { Links } from './link.js'
import type { NodeTime } from './node-time.js'
import type { Frame, SimulatedSocket, SocketEvents } from './simulated-socket.js'

/** What a connection for gossip needs of its network. */
export interface GossipNetwork extends Links {
  readonly encodes: boolean
  readonly count: (message: Message, from: Address, to: Address) => number
  readonly intercepted: (frame: Encoded, from: Address, to: Address, message: Message) => readonly Encoded[]
}

/** What one end of a connection for gossip needs of its transport. */
export interface GossipHandler {
  readonly network: GossipNetwork
  readonly time: NodeTime
  readonly codec: Codec
  /** The connection closes if nothing arrives for this time. */
  readonly idleTimeoutMs: number
  /** Whether it stays open although it is idle. It still closes if the peer has not answered the last message. */
  readonly isKept?: () => boolean
  readonly received: (received: Received) => void
  /** Called once, when the connection takes no more messages. `lost` is the reason, unless this side has closed it. */
  readonly ended: (lost: string | undefined) => void
}

/** Gossip over one end of a simulated connection, with the timeouts of the TCP transport. It encodes and decodes the messages. */
export class SimulatedGossip implements SocketEvents {
  /** The messages that wait for the connection, and their sizes. They are not encoded yet, because the keys may change. */
  #waiting: (readonly [Message, number])[] | undefined = []
  #stage: 'open' | 'ends-when-connected' | 'ended' = 'open'
  #awaitsAnswer = false
  #dueMs = Infinity
  #timer: Subscription | undefined

  constructor(
    private readonly socket: SimulatedSocket,
    private readonly handler: GossipHandler,
  ) {}

  /** The connection is established. */
  connected(): this {
    const waiting = this.#waiting ?? []
    this.#waiting = undefined
    this.#postponeTimeout()
    for (const [message, bytes] of waiting) this.#write(message, bytes)
    if (this.#stage === 'ends-when-connected') this.end()
    return this
  }

  readonly send = (message: Message): void => {
    if (this.#stage !== 'open') return
    const bytes = this.handler.network.count(message, this.socket.local, this.socket.remote)
    if (this.#waiting === undefined) this.#write(message, bytes)
    else this.#waiting.push([message, bytes])
  }

  /** Closes after the queued messages. Answers are still read for `lingerMs`. */
  end(): void {
    if (this.#stage === 'ended') return
    if (this.#waiting !== undefined) return void (this.#stage = 'ends-when-connected')
    this.socket.end()
    this.closed(undefined)
    this.#dueMs = this.#nowMs + nssocketDefaults.lingerMs
  }

  received(frame: Frame): void {
    if (this.#stage !== 'ended') this.#postponeTimeout()
    else if (this.#nowMs > this.#dueMs) return this.socket.close()
    this.#awaitsAnswer = false
    const content = this.#decode(frame)
    this.handler.received({ from: formatAddress(this.socket.remote), content, reply: this.send })
    if (isLeft(content) && !tolerated.includes(content.left.kind)) {
      this.end()
      this.socket.close()
    }
  }

  closed(lost: string | undefined): void {
    if (this.#stage === 'ended') return
    this.#stage = 'ended'
    this.#timer?.unsubscribe()
    this.handler.ended(lost)
  }

  #write(message: Message, bytes: number): void {
    const { socket } = this
    const { network, codec } = this.handler
    this.#awaitsAnswer = true
    if (this.#timer === undefined) this.#postponeTimeout()
    if (!network.encodes) return void socket.write(message, bytes)
    for (const frame of network.intercepted(codec.encode(message), socket.local, socket.remote, message))
      socket.write(frame, Buffer.byteLength(frame))
  }

  #decode(frame: Frame): Either<WireError, Message> {
    return typeof frame === 'string' || frame instanceof Uint8Array ? this.handler.codec.decode(frame) : right(frame)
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
