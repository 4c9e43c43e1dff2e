import { type Address, formatAddress } from '../core/lib/address.js'
import { pickOne } from '../core/lib/random.js'
import type { Encoded } from '../core/state/messages/codec.js'
import type { Message } from '../core/state/messages/message.js'
import { BindError } from '../lib/errors.js'
import { messageBytes } from '../network/wire/codec.js'
import { Links, type LinksOptions } from './link.js'
import { NodeTime } from './node-time.js'
import { SimulatedTransport } from './simulated-transport.js'

/** How a simulated network is made. */
export interface SimulatedNetworkOptions extends LinksOptions {
  /** Sends every message through both codecs, as a real network does, instead of handing over the object. */
  readonly encode?: boolean
}

/** Sees each gossip message when a node sends it, even if it never arrives. */
export type Tap = (message: Message, from: Address, to: Address) => void

/** Sees each encoded gossip frame as it enters a connection. It may return the frames that travel in its place. */
export type Interceptor = (frame: Encoded, from: Address, to: Address) => readonly Encoded[] | undefined

/**
 * A network in memory that behaves as TCP does. Gossip and messages travel over connections, whole, once and in order. Loss, cuts
 * and partitions delay a connection, and a message is lost only when its connection ends. All rules can change while the network runs.
 *
 * A transport that listens on `0.0.0.0` or `::` receives the connections for its port on every host.
 */
export class SimulatedNetwork extends Links {
  /** Whether messages travel in their encoded form. Those of nodes with keys must. */
  encodes: boolean
  readonly #transports = new Map<string, SimulatedTransport>()
  readonly #names = new Map<string, readonly string[]>()
  #tap: Tap | undefined
  #interceptor: Interceptor | undefined

  constructor(options: SimulatedNetworkOptions = {}) {
    super(options)
    this.encodes = options.encode === true
  }

  /** Creates a transport for a process. Bind it with `listen`, or synchronously with `bind`. */
  transport(time: NodeTime = new NodeTime(this.scheduler)): SimulatedTransport {
    return new SimulatedTransport(this, time)
  }

  /**
   * Lets a DNS name stand for several hosts, like a headless service. Each connection to the name goes to one of them at random.
   *
   * @example
   * cluster.network.setDns('pods', ['a', 'b'])
   * cluster.startMany(['a', 'b'], { seeds: ['pods'] })
   */
  setDns(name: string, hosts: readonly string[]): void {
    this.#names.set(name, hosts.map(this.hostOf))
  }

  /** Sets a listener for all gossip messages. `undefined` removes it. */
  tap(tap: Tap | undefined): void {
    this.#tap = tap
  }

  /** Lets a test record, change, repeat or drop frames, as an attacker on the path can. It needs `encodes`. `undefined` ends it. */
  intercept(interceptor: Interceptor | undefined): void {
    this.#interceptor = interceptor
  }

  /** @internal Counts a gossip message, and returns its size in bytes. */
  count(message: Message, from: Address, to: Address): number {
    const bytes = messageBytes(message)
    this.traffic.messages += 1
    this.traffic.bytes += bytes
    if (message.type === 'rumor' || ('pull' in message && message.pull !== undefined)) this.traffic.rumorBytes += bytes
    this.traffic.largestBytes = Math.max(this.traffic.largestBytes, bytes)
    this.#tap?.(message, from, to)
    return bytes
  }

  /** @internal */
  intercepted(frame: Encoded, from: Address, to: Address): readonly Encoded[] {
    return this.#interceptor?.(frame, from, to) ?? [frame]
  }

  /** @internal The hosts behind a DNS name; empty for any other host. */
  resolve(name: string): readonly string[] {
    const hosts = this.#names.get(name)
    if (hosts?.length === 0) throw new Error(`the name ${name} has no address`)
    return hosts ?? []
  }

  /** @internal Where a new connection to the address leads. */
  pickAddress(to: Address): Address {
    const hosts = this.#names.get(to.host)
    return hosts === undefined ? to : { host: pickOne(this.random, hosts) ?? to.host, port: to.port }
  }

  /** @internal The address with a real port. */
  bind({ host, port }: Address, transport: SimulatedTransport): Address {
    const bound = { host, port: port === 0 ? this.#freePort() : port }
    const isTaken = wildcards.includes(host) ? this.#isUsed(bound.port) : this.transportAt(bound) !== undefined
    const key = formatAddress(bound)
    if (isTaken) throw new BindError(`cannot listen on ${key}: the port is in use; choose another, or 0 for a free one`)
    this.#transports.set(key, transport)
    return bound
  }

  /** @internal */
  unbind(bound: Address): void {
    this.#transports.delete(formatAddress(bound))
  }

  /** @internal */
  transportAt({ host, port }: Address): SimulatedTransport | undefined {
    const at = (host: string): SimulatedTransport | undefined => this.#transports.get(formatAddress({ host, port }))
    return at(host) ?? wildcards.map(at).find((transport) => transport !== undefined)
  }

  #freePort(): number {
    let port = firstFreePort
    while (this.#isUsed(port)) port++
    return port
  }

  #isUsed(port: number): boolean {
    return [...this.#transports.keys()].some((key) => key.endsWith(`:${port}`))
  }
}

const wildcards: readonly string[] = ['0.0.0.0', '::']
const firstFreePort = 10_000
