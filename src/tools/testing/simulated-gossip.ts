import { right } from 'fp-ts/lib/Either.js'
import type { Subscription } from 'rxjs'
import type { Message } from '../../gossip/core/state/messages/message.js'
import { emptyLine, KeepAlive } from '../../gossip/network/transport/tcp/keep-alive.js'
import { nssocketDefaults } from '../../gossip/network/transport/tcp/options.js'
import type { Session, SessionConnection, Sessions } from '../../gossip/network/transport/transport.js'
import { Gate } from '../../lib/gate.js'
import type { Frame, SimulatedSocket, SocketEvents } from './simulated-socket.js'

interface GossipHandler extends Pick<SessionConnection, 'dialled' | 'received'> {
  /** Whether it stays open although nothing has arrived. `awaitsAnswer`: the peer has not answered the last message. */
  readonly isKept: (awaitsAnswer: boolean) => boolean
  /** A frame has arrived. */
  readonly answered: () => void
  /** Called once, when the connection takes no more messages. `lost` is the reason, unless this side has closed it. */
  readonly ended: (lost: string | undefined) => void
}

/** Gossip over one end of a simulated connection, with the timeouts of the TCP transport. */
export class SimulatedGossip implements SocketEvents {
  readonly #established = new Gate()
  #hasEnded = false
  #awaitsAnswer = false
  #dueMs = Infinity
  #timer: Subscription | undefined
  readonly #session: Session
  readonly #keepAlive = new KeepAlive(nssocketDefaults.idleTimeoutMs, (ms) => {
    const timer = this.socket.owner.time.schedule(() => this.#writeFrame(emptyLine, emptyLine.length), ms)
    return () => timer.unsubscribe()
  })

  constructor(
    private readonly socket: SimulatedSocket,
    sessions: Sessions,
    private readonly handler: GossipHandler,
  ) {
    this.#session = sessions.open({
      dialled: handler.dialled,
      received: handler.received,
      write: (written) => {
        const frames = socket.owner.links.intercepted(written, socket.local, socket.remote)
        for (const frame of frames) this.#writeFrame(frame, Buffer.byteLength(frame))
      },
      close: () => this.destroy(),
    })
  }

  connected(): this {
    this.#postponeTimeout()
    this.#established.open()
    return this
  }

  readonly send = (message: Message): void => {
    if (this.#hasEnded) return
    const { owner, local, remote } = this.socket
    const bytes = owner.links.count(message, local, remote)
    this.#established.whenOpen(() =>
      owner.links.encodes ? this.#session.send(message) : this.#writeFrame(message, bytes),
    )
  }

  readonly isOpen = (): boolean => !this.#hasEnded

  get isDrained(): boolean {
    return this.#established.isOpen && this.#session.waitingBytes === 0
  }

  /** Receives nothing more. The kernel still sends what has been written. */
  destroy(): void {
    this.end()
    this.socket.close()
  }

  /** The transport closes. The messages that wait for the connection or for its handshake still leave. */
  stop(): void {
    this.#established.whenOpen(() => this.#session.end())
  }

  /** Closes after the queued messages. Answers are still read for `lingerMs`. */
  end(): void {
    if (this.#hasEnded) return
    this.socket.end()
    this.closed(undefined)
    this.#dueMs = this.#nowMs + nssocketDefaults.lingerMs
  }

  received(frame: Frame): void {
    if (!this.#hasEnded) this.#postponeTimeout()
    else if (this.#nowMs > this.#dueMs) return this.socket.close()
    this.#awaitsAnswer = false
    this.handler.answered()
    if (frame === emptyLine) return
    if (this.handler.dialled === undefined && !this.#hasEnded) this.#keepAlive.received()
    if (typeof frame === 'string' || frame instanceof Uint8Array) this.#session.receive(frame)
    else this.handler.received(right(frame))
  }

  closed(lost: string | undefined): void {
    if (this.#hasEnded) return
    this.#hasEnded = true
    this.#timer?.unsubscribe()
    this.#keepAlive.cancel()
    this.handler.ended(lost)
  }

  #writeFrame(frame: Frame, bytes: number): void {
    if (this.#hasEnded) return
    if (this.#timer === undefined || !this.#awaitsAnswer) this.#postponeTimeout()
    this.#awaitsAnswer = true
    this.#keepAlive.cancel()
    this.socket.write(frame, bytes)
  }

  /** A timer that is running stays, and starts again for the rest of the time when it fires. */
  #postponeTimeout(): void {
    const { idleTimeoutMs, inboundIdleTimeoutMs } = nssocketDefaults
    this.#dueMs = this.#nowMs + (this.handler.dialled === undefined ? inboundIdleTimeoutMs : idleTimeoutMs)
    if (this.#timer === undefined) this.#startTimer()
  }

  /** It occupies the process only to close the connection. The process then first reads what has arrived meanwhile. */
  #startTimer(): void {
    const { links, time } = this.socket.owner
    const dueMs = this.#dueMs
    const mustClose = (): boolean => this.#dueMs === dueMs && !this.handler.isKept(this.#awaitsAnswer)
    const check = (): void => {
      this.#timer = undefined
      if (this.#hasEnded) return
      if (mustClose()) this.end()
      else if (this.#dueMs > dueMs) this.#startTimer()
      else if (this.#awaitsAnswer) {
        this.#session.dropWaiting()
        this.#postponeTimeout()
      }
    }
    this.#timer = links.later(() => (mustClose() ? time.runFrom('timeouts', check) : check()), dueMs - this.#nowMs)
  }

  get #nowMs(): number {
    return this.socket.owner.links.scheduler.now()
  }
}
