import type { Socket as TcpSocket } from 'node:net'
import { formatAddress, hostOf } from '../../../../lib/pure/address.js'
import { withoutMapping } from '../../../../lib/hosts.js'
import type { TransportProblem } from '../transport.js'
import type { PortLimits } from './port.js'
import { realTime } from './timeouts.js'

/**
 * Limits the total size of incomplete frames across a port's unproven (not yet authenticated) connections. A member's
 * first frame has to fit. It's usually a digest of a few kilobytes, but it can be a rumor with a 4 MiB entry.
 */
const maxUnprovenBytes = 8 * 1024 * 1024

/**
 * Like `maxUnprovenBytes`, but for proven connections. This matters on nodes without encryption keys, where anyone can
 * get a connection marked as proven by sending a valid message.
 */
const maxProvenBytes = 256 * 1024 * 1024

/**
 * The minimum number of event loop turns before an unproven connection times out. Each round trip of a handshake needs
 * another turn, so an overloaded process with long turns could otherwise time out a healthy peer.
 */
const handshakeTurns = 20

type InboundLimitOptions = Pick<PortLimits, 'maxInboundConnections' | 'maxUnprovenConnections' | 'stallTimeoutMs'>

/** The parts of a real or simulated socket that we use. */
interface Socket extends Pick<TcpSocket, 'remoteAddress' | 'remotePort' | 'writable'> {
  on(event: 'close', listener: () => void): void
  destroy(): void
}

interface Inbound {
  readonly socket: Socket
  readonly host: string
  readonly cancelTimeout: () => void
  bytes: number
}

/** Connections that share a budget, oldest first. */
interface Group {
  readonly sockets: Map<Socket, Inbound>
  bytes: number
}

const oldestWithMost = ({ sockets }: Group, amountOf: (inbound: Inbound) => number): Socket =>
  [...sockets.values()].reduce((most, next) => (amountOf(next) > amountOf(most) ? next : most)).socket

/** Returns the remote `host:port`, converting IPv4-mapped addresses to plain IPv4. */
export const remoteOf = ({ remoteAddress, remotePort }: Socket): string =>
  formatAddress({ host: withoutMapping(remoteAddress ?? 'unknown'), port: remotePort ?? 0 })

/**
 * Limits a port's inbound connections.
 *
 * A connection is unproven until its protocol authenticates the sender. Unproven connections share a small budget of
 * sockets, bytes and time. We never refuse a new connection, since it may be from a member; we close an older one
 * instead. Proven connections have their own limit. That limit doesn't apply per address, because all members appear to
 * have the same address behind a sidecar.
 */
export class InboundLimits {
  readonly #unproven: Group = { sockets: new Map(), bytes: 0 }
  readonly #proven: Group = { sockets: new Map(), bytes: 0 }

  /** @param dropped Called for each socket that's closed for exceeding a limit. */
  constructor(
    private readonly limits: InboundLimitOptions,
    private readonly dropped?: (address: string, kind: TransportProblem['kind'], detail: string) => void,
    private readonly time = realTime,
  ) {}

  add(socket: Socket): void {
    const { maxUnprovenConnections, stallTimeoutMs } = this.limits
    const expire = (): void =>
      this.#drop(socket, `connected but sent no valid message for ${stallTimeoutMs} ms`, 'stalled')
    const cancelTimeout = this.time.timeout(stallTimeoutMs, expire, handshakeTurns)
    this.#unproven.sockets.set(socket, { socket, host: hostOf(remoteOf(socket)), cancelTimeout, bytes: 0 })
    socket.on('close', () => this.#remove(socket))
    if (this.#unproven.sockets.size <= maxUnprovenConnections) return
    const counts = new Map<string, number>()
    for (const { host } of this.#unproven.sockets.values()) counts.set(host, (counts.get(host) ?? 0) + 1)
    const oldestOfBusiestHost = oldestWithMost(this.#unproven, ({ host }) => counts.get(host) ?? 0)
    this.#drop(oldestOfBusiestHost, `more than ${maxUnprovenConnections} connections have not yet sent a valid message`)
  }

  /** Records the size of a socket's incomplete frame, and closes connections if the budget is used up. */
  noteBuffered(socket: Socket, bytes: number): void {
    const group = this.#groupOf(socket)
    const inbound = group.sockets.get(socket)
    if (inbound === undefined) return
    group.bytes += bytes - inbound.bytes
    inbound.bytes = bytes
    // Drop the connection with the largest incomplete frame. A member usually starts with a small digest, so it still
    // gets through.
    while (this.#unproven.bytes > maxUnprovenBytes) {
      const largest = oldestWithMost(this.#unproven, (other) => other.bytes)
      this.#drop(
        largest,
        `connections that have not yet sent a valid message are buffering more than ${maxUnprovenBytes} bytes`,
      )
    }
    // Drop the connection with the smallest incomplete frame. Dropping the largest would keep discarding the frames
    // that have made the most progress, so members' large frames might never complete.
    while (this.#proven.bytes > maxProvenBytes) {
      const smallest = oldestWithMost(this.#proven, (other) => (other.bytes === 0 ? -Infinity : -other.bytes))
      this.#drop(smallest, `incomplete messages are using more than ${maxProvenBytes} bytes`)
    }
  }

  prove(socket: Socket): void {
    const inbound = this.#unproven.sockets.get(socket)
    if (inbound === undefined) return
    this.#remove(socket)
    const { maxInboundConnections } = this.limits
    const sockets = this.#proven.sockets.set(socket, { ...inbound, bytes: 0 })
    const [oldest = socket] = sockets.keys()
    if (sockets.size > maxInboundConnections)
      this.#drop(oldest, `more than ${maxInboundConnections} connections are open`)
  }

  #groupOf(socket: Socket): Group {
    return this.#proven.sockets.has(socket) ? this.#proven : this.#unproven
  }

  #drop(socket: Socket, detail: string, kind: TransportProblem['kind'] = 'too-many-connections'): void {
    if (socket.writable) this.dropped?.(remoteOf(socket), kind, detail)
    this.#remove(socket)
    socket.destroy()
  }

  #remove(socket: Socket): void {
    const group = this.#groupOf(socket)
    const inbound = group.sockets.get(socket)
    inbound?.cancelTimeout()
    group.bytes -= inbound?.bytes ?? 0
    group.sockets.delete(socket)
  }
}
