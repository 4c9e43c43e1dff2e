import { type Observable, of, Subject } from 'rxjs'
import { type Address, formatAddress, isAddress, isDialable } from '../core/lib/address.js'
import type { Message } from '../core/state/messages/message.js'
import { BindError } from '../lib/errors.js'
import { attempt$, type Connections, type FrameConnection, ignored } from '../network/channels/channel.js'
import { nssocketDefaults } from '../network/transport/tcp/options.js'
import { maxIdle } from '../network/transport/tcp/pool.js'
import type { Received, Route, Sessions, Transport, TransportProblem } from '../network/transport/transport.js'
import type { NodeTime } from './node-time.js'
import { type GossipHandler, type GossipNetwork, SimulatedGossip } from './simulated-gossip.js'
import { type DialEvents, type Listener, SimulatedSocket, type SocketEvents } from './simulated-socket.js'

/** Gossip and the channels of `grapevine-rx/messages` share the port, and each has its own connections. */
type Protocol = 'gossip' | 'channel'

type Take = (connection: FrameConnection) => void

/** What a transport needs of its network. */
interface Network extends GossipNetwork {
  readonly bind: (address: Address, transport: SimulatedTransport) => Address
  readonly unbind: (bound: Address) => void
  readonly transportAt: (address: Address) => SimulatedTransport | undefined
  readonly resolve: (name: string) => readonly string[]
  readonly pickAddress: (to: Address) => Address
}

/** One process's port on a simulated network. It opens, keeps and closes connections as the TCP transport does. */
export class SimulatedTransport implements Transport {
  readonly isProtected = true
  readonly #received = new Subject<Received>()
  readonly #problems = new Subject<TransportProblem>()
  readonly received$ = this.#received.asObservable()
  readonly problems$ = this.#problems.asObservable()
  /** @internal The connections for `grapevine-rx/messages`, once the transport is bound. */
  connections: Connections | undefined
  readonly #sockets = new Set<SimulatedSocket>()
  readonly #gossips = new Set<SimulatedGossip>()
  /** The connection for each dialled address. In order of use, the longest unused first. */
  readonly #pool = new Map<string, SimulatedGossip>()
  #acceptChannel: Take | undefined
  #port: { readonly sessions: Sessions; readonly bound: Address } | undefined
  #stage: 'open' | 'closed' | 'crashed' = 'open'

  /** @internal */
  constructor(
    private readonly network: Network,
    private readonly time: NodeTime,
  ) {}

  /** Binds synchronously, because virtual time cannot wait for a promise. Throws a `BindError` on failure. */
  bind(sessions: Sessions, address: Address): Address {
    const refuse = (why: string): BindError => new BindError(`cannot listen on ${formatAddress(address)}: ${why}`)
    if (this.#stage !== 'open') throw refuse('this transport was closed; make a new one')
    if (this.#port !== undefined) throw refuse('this transport listens already; make another one')
    if (!isAddress(address)) throw refuse('no host with a port from 0 to 65535')
    const bound = this.network.bind(address, this)
    this.#port = { sessions, bound }
    this.connections = {
      listen: (take) => {
        this.#acceptChannel = take
        return Promise.resolve(() => Promise.resolve((this.#acceptChannel = undefined)))
      },
      dial$: (to) =>
        attempt$((succeed, failed) => {
          const socket = this.#socket(bound, to)
          this.#dial(socket, 'channel', { connected: () => channelOn(socket, succeed), failed })
          return () => socket.destroy()
        }),
    }
    return bound
  }

  // eslint-disable-next-line @typescript-eslint/require-await -- so that a refusal is a rejection, as it is with sockets
  readonly listen = async (sessions: Sessions, address: Address): Promise<Address> => this.bind(sessions, address)

  readonly send = (to: Address, message: Message, route: Route = 'any'): void => {
    if (this.#stage !== 'open') return
    const address = formatAddress(to)
    if (this.#port === undefined || !isDialable(to)) {
      const detail = this.#port === undefined ? 'sent before listening' : 'not an address that can be dialled'
      return void this.time.schedule(() => this.#report('unreachable', address, detail))
    }
    const pooled = route === 'any' ? this.#pool.get(address) : undefined
    const gossip = pooled ?? this.#dialGossip(this.#socket(this.#port.bound, to), this.#port.sessions, to, route)
    if (route === 'any') {
      this.#pool.delete(address)
      this.#pool.set(address, gossip)
    }
    gossip.send(message)
  }

  readonly resolve = (host: string): Observable<readonly string[]> => of(this.network.resolve(host))

  /** Resolves at once. The messages in transit still arrive, and so do those whose connection is being opened. */
  readonly close = (): Promise<void> => {
    if (this.#stage === 'open' && this.#port !== undefined) this.network.unbind(this.#port.bound)
    if (this.#stage === 'open') this.#stage = 'closed'
    for (const gossip of this.#gossips) gossip.stop()
    this.#received.complete()
    this.#problems.complete()
    return Promise.resolve()
  }

  /** Closes as when the process is killed. Only the messages that are on a connection still arrive. */
  crash(): void {
    void this.close()
    this.#stage = 'crashed'
    for (const socket of this.#sockets) socket.close()
  }

  /** Resets all open connections of this process. The messages in transit are lost, and both ends notice the reset. */
  resetConnections(): void {
    for (const socket of this.#sockets) socket.reset()
  }

  #socket(bound: Address, to: Address): SimulatedSocket {
    const owner = { time: this.time, sockets: this.#sockets }
    return new SimulatedSocket(this.network, owner, bound, this.network.pickAddress(to))
  }

  #dial(socket: SimulatedSocket, protocol: Protocol, events: DialEvents): void {
    const findListener = (): Listener | undefined => {
      const transport = this.network.transportAt(socket.remote)
      return transport === undefined ? undefined : transport.#listener(protocol)
    }
    if (this.#stage === 'crashed') socket.close()
    else socket.dial(findListener, nssocketDefaults.connectTimeoutMs, events)
  }

  #listener(protocol: Protocol): Listener | undefined {
    const { time } = this
    const [port, take, sockets] = [this.#port, this.#acceptChannel, this.#sockets]
    if (protocol === 'channel') return take && { time, sockets, accept: (socket) => channelOn(socket, take) }
    return port && { time, sockets, accept: (socket) => this.#acceptGossip(socket, port.sessions) }
  }

  #acceptGossip(socket: SimulatedSocket, sessions: Sessions): SocketEvents {
    const gossip: SimulatedGossip = this.#gossipOn(socket, {
      sessions,
      idleTimeoutMs: nssocketDefaults.inboundIdleTimeoutMs,
      received: (received) => this.#received.next(received),
      ended: () => this.#gossips.delete(gossip),
    })
    return gossip.connected()
  }

  #dialGossip(socket: SimulatedSocket, sessions: Sessions, to: Address, route: Route): SimulatedGossip {
    const address = formatAddress(to)
    const gossip: SimulatedGossip = this.#gossipOn(socket, {
      sessions,
      dialled: to,
      idleTimeoutMs: nssocketDefaults.idleTimeoutMs,
      isKept: () => [...this.#pool.values()].slice(-maxIdle).includes(gossip),
      received: (received) => {
        this.#received.next(received)
        // A new route serves one exchange.
        if (route === 'new') this.network.later(() => gossip.end(), 0)
      },
      ended: (lost) => {
        this.#gossips.delete(gossip)
        if (this.#pool.get(address) === gossip) this.#pool.delete(address)
        if (lost !== undefined) this.#report('disconnected', address, lost)
      },
    })
    this.#dial(socket, 'gossip', {
      connected: () => gossip.connected(),
      failed: (detail, refused) => {
        gossip.closed(undefined)
        this.#report('unreachable', address, detail, refused)
      },
    })
    return gossip
  }

  #gossipOn(socket: SimulatedSocket, handler: Omit<GossipHandler, 'network' | 'time'>): SimulatedGossip {
    const gossip = new SimulatedGossip(socket, { network: this.network, time: this.time, ...handler })
    this.#gossips.add(gossip)
    return gossip
  }

  #report(kind: TransportProblem['kind'], address: string, detail: string, refused = false): void {
    this.#problems.next({ kind, address, outbound: true, refused, detail })
  }
}

const channelOn = (socket: SimulatedSocket, take: Take): SocketEvents => {
  const connection: FrameConnection = {
    remote: formatAddress(socket.remote),
    events: ignored,
    write: (...parts) => {
      const frame = Buffer.concat(parts)
      return socket.write(frame, frame.length)
    },
    prove: () => undefined,
    setPaused: (isPaused) => socket.setPaused(isPaused),
    end: () => socket.close(),
    destroy: () => socket.destroy(),
  }
  take(connection)
  return {
    received: (frame) => connection.events.received(frame as Buffer),
    drained: () => connection.events.drained(),
    closed: (detail) => connection.events.closed(detail),
  }
}
