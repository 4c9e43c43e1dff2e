// The interfaces that real and simulated ports provide to their connections.
import type { TransportProblem } from '../transport.js'

/** See `NssocketTransportOptions` for what each limit means. */
export interface PortLimits {
  readonly connectTimeoutMs: number
  readonly idleTimeoutMs: number
  readonly inboundIdleTimeoutMs: number
  readonly stallTimeoutMs: number
  readonly lingerMs: number
  readonly maxInboundConnections: number
  readonly maxUnprovenConnections: number
  readonly maxOutboundConnections: number
  readonly maxQueuedBytes: number
}

/** A real or simulated port's clock and timers. Both timers return a cancel function. */
export interface PortTime {
  readonly now: () => number
  /** Schedules work. With a delay of 0, it runs at the end of this turn. */
  readonly later: (ms: number, work: () => void) => () => void
  /** See `setIoTimeout`. */
  readonly timeout: (ms: number, work: () => void, steps?: number) => () => void
}

export interface ConnectionContext {
  readonly options: PortLimits
  readonly time: PortTime
  readonly report: (problem: TransportProblem) => void
}

export interface DialFailure {
  /** Whether we tried all of the host's addresses and they refused the connection. */
  readonly refused: boolean
  /** Only `unreachable` is evidence of a crash. `certificate` means we rejected the peer's certificate. */
  readonly kind: 'unreachable' | 'not-sent' | 'stalled' | 'certificate' | 'cancelled'
  readonly detail: string
}

/** Callbacks for the outcome of `dial`. They're never called synchronously. */
export interface DialEvents<Dialled> {
  /**
   * Called when the TCP connection is established and the TLS handshake starts. If set, the caller must enforce the
   * handshake timeout.
   */
  readonly securing?: (() => void) | undefined
  /** Called on success. It must set the connection's handler. */
  readonly connected: (connection: Dialled) => void
  readonly failed: (failure: DialFailure) => void
}
