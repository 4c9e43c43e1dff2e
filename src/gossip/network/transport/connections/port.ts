// What connections need of a real or a simulated port.
import type { TransportProblem } from '../transport.js'

/** `NssocketTransportOptions` describes each of them. */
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

/** The clock and the timers of a real or a simulated port. Both timers return a function that cancels them. */
export interface PortTime {
  readonly now: () => number
  /** Without a delay, the work runs at the end of this turn. */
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
  /** Whether all addresses of the host were tried and refused the connection. */
  readonly refused: boolean
  /** Only `unreachable` is evidence of a crash. `certificate` means that this node does not accept the other's. */
  readonly kind: 'unreachable' | 'not-sent' | 'stalled' | 'certificate' | 'cancelled'
  readonly detail: string
}

/** The outcome of `dial`. It never comes in the same turn. */
export interface DialEvents<Dialled> {
  /** The machine has accepted the connection, and the TLS handshake begins. A caller that takes this event limits that handshake itself. */
  readonly securing?: (() => void) | undefined
  /** Must give the connection its handler. */
  readonly connected: (connection: Dialled) => void
  readonly failed: (failure: DialFailure) => void
}
