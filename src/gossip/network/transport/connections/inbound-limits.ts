import type { Socket as TcpSocket } from 'node:net'
import { formatAddress, hostOf } from '../../../../lib/pure/address.js'
import { withoutMapping } from '../../../../lib/hosts.js'
import type { TransportProblem } from '../transport.js'
import type { PortLimits } from './port.js'
import { realTime } from './timeouts.js'

/**
 * The bytes of incomplete frames that all unproven connections of a port may hold together. A member's first frame is usually a
 * digest of a few kilobytes, but it can be a rumor with an entry of 4 MiB.
 */
const maxUnprovenBytes = 8 * 1024 * 1024

/** The same for proven connections. It matters on a node without keys, where anybody can send a valid message. */
const maxProvenBytes = 256 * 1024 * 1024

/** A handshake takes several round trips, so it gets this many turns of the event loop, however long they take. */
const handshakeTurns = 20

type InboundLimitOptions = Pick<PortLimits, 'maxInboundConnections' | 'maxUnprovenConnections' | 'stallTimeoutMs'>

/** What the limits need of a real or a simulated socket. */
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

/** Connections that share a budget. The map holds the oldest first. */
interface Group {
  readonly sockets: Map<Socket, Inbound>
  bytes: number
}

const oldestWithMost = ({ sockets }: Group, amountOf: (inbound: Inbound) => number): Socket =>
  [...sockets.values()].reduce((most, next) => (amountOf(next) > amountOf(most) ? next : most)).socket

/** The remote `host:port`. A mapped IPv4 address is written as IPv4. */
export const remoteOf = ({ remoteAddress, remotePort }: Socket): string =>
  formatAddress({ host: withoutMapping(remoteAddress ?? 'unknown'), port: remotePort ?? 0 })

/**
 * Limits the connections that a port has accepted.
 *
 * A connection is unproven until its protocol has authenticated the sender. Unproven connections share a small budget of sockets,
 * bytes and time. A new connection is never refused, because it may be a member's: an older one closes instead. Proven connections
 * have a limit of their own, and their address does not matter: behind a sidecar all members have the same one.
 */
export class InboundLimits {
  readonly #unproven: Group = { sockets: new Map(), bytes: 0 }
  readonly #proven: Group = { sockets: new Map(), bytes: 0 }

  /** @param dropped Is called for each socket that these limits close. */
  constructor(
    private readonly limits: InboundLimitOptions,
    private readonly dropped?: (address: string, kind: TransportProblem['kind'], detail: string) => void,
    private readonly time = realTime,
  ) {}

  add(socket: Socket): void {
    const { maxUnprovenConnections, stallTimeoutMs } = this.limits
    const expire = (): void => this.#drop(socket, `connected, and no valid message for ${stallTimeoutMs} ms`, 'stalled')
    const cancelTimeout = this.time.timeout(stallTimeoutMs, expire, handshakeTurns)
    this.#unproven.sockets.set(socket, { socket, host: hostOf(remoteOf(socket)), cancelTimeout, bytes: 0 })
    socket.on('close', () => this.#remove(socket))
    if (this.#unproven.sockets.size <= maxUnprovenConnections) return
    const counts = new Map<string, number>()
    for (const { host } of this.#unproven.sockets.values()) counts.set(host, (counts.get(host) ?? 0) + 1)
    const oldestOfBusiestHost = oldestWithMost(this.#unproven, ({ host }) => counts.get(host) ?? 0)
    this.#drop(oldestOfBusiestHost, `more than ${maxUnprovenConnections} connections have sent no valid message`)
  }

  /** Records the size of a socket's incomplete frame, and closes connections if the budget is used up. */
  hold(socket: Socket, bytes: number): void {
    const group = this.#groupOf(socket)
    const inbound = group.sockets.get(socket)
    if (inbound === undefined) return
    group.bytes += bytes - inbound.bytes
    inbound.bytes = bytes
    // The largest frame gives way, so a member's digest always gets through.
    while (this.#unproven.bytes > maxUnprovenBytes) {
      const largest = oldestWithMost(this.#unproven, (other) => other.bytes)
      this.#drop(largest, `connections that have sent no valid message hold more than ${maxUnprovenBytes} bytes`)
    }
    // The smallest frame gives way, so some of the members' large frames always get finished.
    while (this.#proven.bytes > maxProvenBytes) {
      const smallest = oldestWithMost(this.#proven, (other) => (other.bytes === 0 ? -Infinity : -other.bytes))
      this.#drop(smallest, `incomplete messages hold more than ${maxProvenBytes} bytes`)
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
