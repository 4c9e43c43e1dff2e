import type { TransportProblem } from '../transport.js'
import type { ConnectionContext } from './port.js'

export interface PeerCertificate {
  /** The DNS names, IP addresses and URIs that it was issued for (its subject alternative names). */
  readonly names: readonly string[]
  /** Why it is not accepted now. Read it for each message, because a connection may outlast its certificate. */
  readonly fault: string | undefined
}

export interface OtherEnd {
  readonly remote: string
  /** The `host:port` that this node dialled. Left out for an inbound connection. */
  readonly dialled?: string | undefined
  readonly certificate?: PeerCertificate
}

/** One protocol's side of a connection. */
export interface ConnectionHandler<Frame = Buffer> {
  readonly maxFrameBytes: number
  /** After so many bytes the connection waits for the next turn of the event loop. */
  readonly bytesPerTurn?: number
  /** The connection closes if the peer leaves more bytes unread. The default is the transport's option. */
  readonly maxQueuedBytes?: number
  /** The connection closes if nothing arrives for this time. */
  readonly idleTimeoutMs: number
  /** Whether it stays open all the same. `awaitsAnswer`: the peer has not answered the last write. */
  readonly isKept?: (awaitsAnswer: boolean) => boolean
  /** The peer has not answered in time, and the connection is kept for a further `idleTimeoutMs`. */
  readonly waitsLonger?: () => void
  /** The node stops, and the protocol has `flushMs` to close the connection. Without this function it closes at once. */
  readonly stop?: () => void
  /** If this throws, the connection reports the error and closes. */
  readonly received: (frame: Frame) => void
  /** Bytes have arrived, and leave a frame incomplete. */
  readonly receiving?: () => void
  readonly drained?: () => void
  /** Called once, when the connection stops sending. `lost` is the reason, unless this side has closed it. */
  readonly ended?: (lost: string | undefined) => void
  /** Called once and last, when the socket is closed. */
  readonly closed?: () => void
}

/** A large frame gets `stallTimeoutMs` for each part of this size, so that it can cross a slow link. */
const progressBytes = 64 * 1024

/**
 * The timeouts and limits of a connection that carries frames. A subclass adds a real or a simulated socket.
 *
 * It is first `open`, then `ending`, then `gone`. While it is ending it sends what is queued, and still receives unless it
 * is muted.
 */
export abstract class Connection<Frame> {
  protected handler: ConnectionHandler<Frame> = { maxFrameBytes: 0, idleTimeoutMs: Infinity, received: () => undefined }
  #stage: 'open' | 'ending' | 'gone' = 'open'
  #isMuted = false
  /** Whether something was sent since the other end was last heard. */
  #awaitsAnswer = false
  /** When the incomplete frame reaches this size, its stall timeout starts again. */
  #nextProgressBytes = 0
  /** When `overdue` is to be called, on the clock of the port. */
  dueMs = Infinity

  /** The creator calls `use` in the same turn. */
  constructor(
    readonly otherEnd: OtherEnd,
    readonly context: ConnectionContext,
  ) {}

  /** The written bytes that the kernel has not taken yet. */
  abstract get queuedBytes(): number
  /** Lifts the limits for unproven connections, because the sender is authenticated. */
  abstract prove(): void
  /** The received bytes of an incomplete frame. */
  protected abstract readonly pendingBytes: number
  protected abstract writeSocket(frame: Frame | string): boolean
  protected abstract endSocket(): void
  protected abstract destroySocket(): void
  /** Sees to it that `overdue` is called at `dueMs`, which has just changed. */
  protected abstract watch(): void

  get isOpen(): boolean {
    return this.#stage === 'open'
  }

  use(handler: ConnectionHandler<Frame>): void {
    this.handler = handler
    if (this.#stage === 'open') this.#dueIn(handler.idleTimeoutMs)
  }

  /** Sends a frame unless the connection is closing. Returns whether there is room for more. */
  write(frame: Frame | string): boolean {
    if (this.#stage !== 'open') return false
    // The other end gets the whole timeout for its answer.
    if (this.dueMs === Infinity || (!this.#awaitsAnswer && this.pendingBytes === 0))
      this.#dueIn(this.handler.idleTimeoutMs)
    this.#awaitsAnswer = true
    const { maxQueuedBytes = this.context.options.maxQueuedBytes } = this.handler
    if (this.queuedBytes <= maxQueuedBytes) return this.writeSocket(frame)
    this.drop('slow-reader', `${this.queuedBytes} bytes wait unread`)
    return false
  }

  /** Closes after the queued frames are sent. `muted` ignores the frames that still arrive. */
  end(how: 'listening' | 'muted', lost?: string): void {
    if (how === 'muted') this.#isMuted = true
    if (this.#stage !== 'open') return
    this.#stage = 'ending'
    this.endSocket()
    this.#dueIn(this.context.options.lingerMs)
    this.handler.ended?.(lost)
  }

  stop(): void {
    if (this.handler.stop === undefined) this.end('muted')
    else this.handler.stop()
  }

  /** Closes at once. The kernel still delivers the bytes that it has accepted. */
  destroy(lost?: string): void {
    const wasOpen = this.#stage === 'open'
    this.#stage = 'gone'
    this.#isMuted = true
    this.dueMs = Infinity
    this.destroySocket()
    if (wasOpen) this.handler.ended?.(lost)
  }

  drop(kind: TransportProblem['kind'], detail: string): void {
    this.report(kind, detail)
    this.destroy()
  }

  report(kind: TransportProblem['kind'], detail: string): void {
    const { dialled, remote } = this.otherEnd
    this.context.report({ kind, address: dialled ?? remote, outbound: dialled !== undefined, refused: false, detail })
  }

  overdue(): void {
    const { stallTimeoutMs } = this.context.options
    this.dueMs = Infinity
    if (this.#stage === 'ending') this.destroy()
    else if (this.pendingBytes > 0) this.drop('stalled', `no end of a message for ${stallTimeoutMs} ms`)
    else if (this.handler.isKept?.(this.#awaitsAnswer) !== true) this.end('listening')
    else if (this.#awaitsAnswer) {
      this.handler.waitsLonger?.()
      this.#dueIn(this.handler.idleTimeoutMs)
    }
  }

  /** A muted connection discards what it reads. Closing with unread data would send a reset, which can overtake the last frame. */
  protected read(deliverFrames: () => void): void {
    if (this.#isMuted) return
    this.#awaitsAnswer = false
    deliverFrames()
    const { pendingBytes } = this
    if (this.#stage !== 'open') return
    if (pendingBytes === 0) this.#dueIn(this.handler.idleTimeoutMs)
    else if (pendingBytes >= this.#nextProgressBytes) {
      this.#nextProgressBytes = pendingBytes + progressBytes
      this.#dueIn(this.context.options.stallTimeoutMs)
    }
  }

  /** Returns whether to read on. One invalid frame is enough, because a chunk may contain thousands. */
  protected deliver(frame: Frame): boolean {
    this.#nextProgressBytes = 0
    this.handler.received(frame)
    return !this.#isMuted
  }

  /** A killed process may leave an incomplete frame, which is discarded. */
  protected endedByPeer(lost: string): void {
    if (this.#stage === 'open' && this.pendingBytes > 0) this.report('stalled', 'the connection ended within a message')
    this.end('listening', lost)
  }

  #dueIn(ms: number): void {
    this.dueMs = this.context.time.now() + ms
    this.watch()
  }
}
