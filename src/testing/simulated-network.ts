import type { SchedulerLike } from 'rxjs'
import { type Address, formatAddress } from '../core/lib/address.js'
import type { Encoded } from '../core/protocol/codec.js'
import type { Message } from '../core/protocol/message.js'
import { pickOne, type Random } from '../core/lib/random.js'
import { BindError } from '../lib/errors.js'
import { messageBytes } from '../network/wire/codec.js'
import { arrivals, type LinkRule, perfectLink } from './link.js'
import { Moments } from './moments.js'
import { NodeTime } from './node-time.js'
import { SimulatedConnections } from './simulated-connections.js'
import { SimulatedMessaging } from './simulated-messaging.js'
import { type Parcel, SimulatedTransport } from './simulated-transport.js'

/** What a simulated network counts. */
export interface Traffic {
  /** All that were sent, lost ones included. */
  messages: number
  /** Encoded bytes, as they would travel. */
  bytes: number
  /** The part of `bytes` that belongs to rumors, pulls and their answers. */
  rumorBytes: number
  /** Encoded bytes of the largest message. */
  largestBytes: number
  lost: number
  duplicated: number
  /** Messages that arrive before one that was sent earlier on the same link. */
  overtaken: number
  /** Messages that waited for bandwidth. */
  queued: number
  /** The longest delivery time, including the wait for bandwidth. */
  slowestMs: number
  /** Messages that a partition or a cut blocked. */
  cutOff: number
}

/** How a simulated network is made. */
export interface SimulatedNetworkOptions {
  /** Schedules the deliveries. */
  readonly scheduler: SchedulerLike
  /** Decides loss, duplication and jitter. */
  readonly random: Random
  /** The rule of all links that have none of their own. Default `perfectLink`. */
  readonly link?: Partial<LinkRule>
  /** Sends every message through both codecs, as a real network does, instead of handing over the object. */
  readonly encode?: boolean
  /** After this time a connection through a cut link times out. Default 2000, as with the TCP transport. */
  readonly connectTimeoutMs?: number
  /** @internal Lets the methods that take hosts take the names of nodes, too. */
  readonly hostOf?: (name: string) => string
}

/** Receives every sent message, even if it is lost later. `encoded` is set if the network encodes messages. */
export type Tap = (message: Message, from: Address, to: Address, encoded: Encoded | undefined) => void

/**
 * A network in virtual time with latency, jitter, loss, duplication, reordering, bandwidth limits, partitions and
 * one-way cuts. All of them can change while it runs.
 *
 * Links connect hosts, and any name is a valid host. A transport that listens on `0.0.0.0` or `::` receives the
 * messages for its port on every host.
 */
export class SimulatedNetwork {
  /** Counters since the network was created. */
  readonly traffic: Traffic = emptyTraffic()
  /** Whether messages travel in their encoded form. Those of nodes with keys must. */
  encodes: boolean
  /** @internal The connections that carry `grapevine-rx/messages`. */
  readonly messaging: SimulatedMessaging
  readonly #ends = new Map<string, SimulatedTransport>()
  readonly #links = new Map<string, Partial<LinkRule>>()
  readonly #names = new Map<string, readonly string[]>()
  readonly #cuts = new Set<string>()
  readonly #connections = new SimulatedConnections()
  readonly #busyUntil: Moments
  readonly #latestArrival: Moments
  #groups: ReadonlyMap<string, number> | undefined
  #rule: LinkRule
  #tap: Tap | undefined

  constructor(private readonly options: SimulatedNetworkOptions) {
    this.#rule = { ...perfectLink, ...options.link }
    this.encodes = options.encode === true
    this.messaging = new SimulatedMessaging(this, options.scheduler)
    this.#busyUntil = new Moments(options.scheduler)
    this.#latestArrival = new Moments(options.scheduler)
  }

  /** Creates a transport for a process. Bind it with `listen`, or synchronously with `bind`. */
  transport(time: NodeTime = new NodeTime(this.options.scheduler)): SimulatedTransport {
    return new SimulatedTransport(this, time)
  }

  /** Changes the rule of all links that have none of their own. */
  setLinks(rule: Partial<LinkRule>): void {
    this.#rule = { ...this.#rule, ...rule }
  }

  /** Sets the rule of the link from one host to another. `undefined` restores the default. */
  setLink(from: string, to: string, rule: Partial<LinkRule> | undefined): void {
    const key = linkKey(this.#hostOf(from), this.#hostOf(to))
    if (rule === undefined) this.#links.delete(key)
    else this.#links.set(key, rule)
  }

  /** Splits the network: hosts reach those of their own group only. Hosts that are not named form one more group. */
  partition(...groups: readonly (readonly string[])[]): void {
    this.#groups = new Map(
      groups.flatMap((hosts, group) => hosts.map((host) => [this.#hostOf(host), group + 1] as const)),
    )
  }

  /** Cuts one direction of a link. */
  cut(from: string, to: string): void {
    this.#cuts.add(linkKey(this.#hostOf(from), this.#hostOf(to)))
  }

  /**
   * Lets a DNS name stand for several hosts, like a headless service. A message to the name goes to one of them at random.
   *
   * @example
   * cluster.network.setDns('pods', ['a', 'b'])
   * cluster.startMany(['a', 'b'], { seeds: ['pods'] })
   */
  setDns(name: string, hosts: readonly string[]): void {
    this.#names.set(
      name,
      hosts.map((host) => this.#hostOf(host)),
    )
  }

  /** @internal */
  resolve(name: string): readonly string[] {
    return this.#names.get(name) ?? []
  }

  /** Removes the partition, all cuts and all rules of single links. */
  heal(): void {
    this.#groups = undefined
    this.#cuts.clear()
    this.#links.clear()
  }

  /** Whether messages get from one host to the other at all. */
  connects(from: string, to: string): boolean {
    const split = this.#groups !== undefined && (this.#groups.get(from) ?? 0) !== (this.#groups.get(to) ?? 0)
    return !split && !this.#cuts.has(linkKey(from, to))
  }

  /** Sets a listener for all sent messages. `undefined` removes it. */
  tap(tap: Tap | undefined): void {
    this.#tap = tap
  }

  /** @internal The address with a real port. */
  bind({ host, port }: Address, transport: SimulatedTransport): Address {
    const bound = { host, port: port === 0 ? this.#freePort() : port }
    const isTaken = wildcards.includes(host) ? this.#isUsed(bound.port) : this.#at(bound) !== undefined
    const key = formatAddress(bound)
    if (isTaken) throw new BindError(`cannot listen on ${key}: the port is in use; choose another, or 0 for a free one`)
    this.#ends.set(key, transport)
    return bound
  }

  /** @internal */
  unbind(bound: Address): void {
    this.#ends.delete(formatAddress(bound))
    const isReached = ({ host }: Address): boolean => this.connects(bound.host, host)
    const closed = this.#connections.close(bound, this.options.scheduler.now(), isReached)
    for (const { disconnected } of closed) this.later(disconnected)
  }

  /** @internal Delivers or loses a message, according to the rule of its link. */
  carry(sent: Parcel): void {
    const hosts = this.#names.get(sent.to.host)
    const host = hosts && pickOne(this.options.random, hosts)
    const parcel = host === undefined ? sent : { ...sent, to: { host, port: sent.to.port } }
    const { message, encoded, from, to } = parcel
    const bytes = encoded === undefined ? messageBytes(message) : Buffer.byteLength(encoded)
    this.#count(message, bytes)
    this.#tap?.(message, from, to, encoded)
    if (!this.connects(from.host, to.host)) {
      this.traffic.cutOff += 1
      // an open connection accepts messages for a while, although they never arrive
      if (parcel.disconnected !== undefined && this.#connections.lose(from, to, this.options.scheduler.now())) return
      return this.later(() => parcel.unreachable('timed-out'), this.options.connectTimeoutMs ?? 2000)
    }
    const rule = this.#ruleOf(from.host, to.host)
    const delays = arrivals(rule, this.options.random)
    if (delays.length === 0) this.traffic.lost += 1
    if (delays.length === 2) this.traffic.duplicated += 1
    const queuedMs = this.#queue(from.host, to.host, bytes, rule)
    for (const delayMs of delays) {
      this.#noticeOvertaking(from.host, to.host, queuedMs + delayMs)
      this.traffic.slowestMs = Math.max(this.traffic.slowestMs, queuedMs + delayMs)
      this.later(() => this.#deliver(parcel), queuedMs + delayMs)
    }
  }

  /** @internal */
  later(work: () => void, delayMs = this.#rule.latencyMs): void {
    this.options.scheduler.schedule(work, delayMs)
  }

  #hostOf(name: string): string {
    return this.options.hostOf?.(name) ?? name
  }

  #noticeOvertaking(from: string, to: string, inMs: number): void {
    const key = linkKey(from, to)
    const arrivalMs = this.options.scheduler.now() + inMs
    if (arrivalMs < this.#latestArrival.of(key)) this.traffic.overtaken += 1
    else this.#latestArrival.set(key, arrivalMs)
  }

  /** Looks up the receiver on arrival, because it may have restarted since the message was sent. */
  #deliver(parcel: Parcel): void {
    const receiver = this.#at(parcel.to)
    if (receiver === undefined) return parcel.unreachable('refused')
    const { from, to, disconnected } = parcel
    if (disconnected !== undefined) this.#connections.used(from, to, this.options.scheduler.now(), disconnected)
    receiver.arrive(parcel)
  }

  #at(address: Address): SimulatedTransport | undefined {
    const exact = this.#ends.get(formatAddress(address))
    if (exact !== undefined) return exact
    return wildcards.map((host) => this.#ends.get(formatAddress({ ...address, host }))).find((end) => end !== undefined)
  }

  #freePort(): number {
    let port = firstFreePort
    while (this.#isUsed(port)) port++
    return port
  }

  #isUsed(port: number): boolean {
    return [...this.#ends.keys()].some((key) => key.endsWith(`:${port}`))
  }

  #queue(from: string, to: string, bytes: number, { bytesPerSecond }: LinkRule): number {
    if (bytesPerSecond === Infinity) return 0
    const key = linkKey(from, to)
    const nowMs = this.options.scheduler.now()
    const startMs = Math.max(nowMs, this.#busyUntil.of(key))
    if (startMs > nowMs) this.traffic.queued += 1
    const freeMs = startMs + (bytes / bytesPerSecond) * 1000
    this.#busyUntil.set(key, freeMs)
    return freeMs - nowMs
  }

  #ruleOf(from: string, to: string): LinkRule {
    const own = this.#links.size === 0 ? undefined : this.#links.get(linkKey(from, to))
    return own === undefined ? this.#rule : { ...this.#rule, ...own }
  }

  #count(message: Message, bytes: number): void {
    this.traffic.messages += 1
    this.traffic.bytes += bytes
    if (message.type === 'rumor' || ('pull' in message && message.pull !== undefined)) this.traffic.rumorBytes += bytes
    this.traffic.largestBytes = Math.max(this.traffic.largestBytes, bytes)
  }
}

const wildcards: readonly string[] = ['0.0.0.0', '::']
const firstFreePort = 10_000

const emptyTraffic = (): Traffic => ({
  messages: 0,
  bytes: 0,
  rumorBytes: 0,
  largestBytes: 0,
  lost: 0,
  duplicated: 0,
  overtaken: 0,
  queued: 0,
  slowestMs: 0,
  cutOff: 0,
})

const linkKey = (from: string, to: string): string => `${from}>${to}`
