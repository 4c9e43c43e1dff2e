import { filter, map } from 'rxjs'
import { type Address, formatAddress } from '../../../lib/pure/address.js'
import { pickSome } from '../../../lib/pure/random.js'
import type { GossipNode } from '../../core/node.js'
import type { PeerName } from '../../core/state/messages/message.js'
import type { Replica } from '../../core/state/peers/replica.js'
import { ConfigError, LifecycleError } from '../../../lib/errors.js'
import { reasonOf } from '../../../lib/show.js'
import {
  answer$,
  type ChannelOptions,
  type Channels,
  type Connections,
  type FrameConnection,
} from '../../network/channels/channel.js'
import { LoadAwareClock } from '../../network/channels/load-aware-clock.js'
import { Multiplexer } from '../../network/channels/multiplexer.js'
import { PeerChannel, type Service } from '../../network/channels/peer-channel.js'
import { Relay } from '../../network/channels/relay.js'
import type { Routes, RoutingContext } from '../../network/channels/routes.js'
import { tcpConnections } from '../../network/channels/tcp-connections.js'
import type { Keyring } from '../../network/security/keyring.js'
import { boundPorts } from '../../network/transport/tcp/tcp-port.js'
import type { Transport } from '../../network/transport/transport.js'
import { admissionFault } from '../runtime/admission.js'
import { type Driver, problemInput } from '../runtime/driver.js'
import type { Report } from '../contract/diagnostic.js'
import { serveFigures, type TrafficCounter } from '../contract/traffic.js'
import type { Gossip } from '../contract/types.js'

interface ChannelOwner {
  readonly gossip: Pick<Gossip, 'status' | 'peers' | 'traffic' | 'stats' | 'membership$' | 'namespace'>
  readonly node: GossipNode
  /** The object that the transport's `listen` resolved to. */
  readonly bound: Address
  readonly keyring: Keyring | undefined
  readonly trafficCounter: TrafficCounter
  readonly driver: Driver
}

/** Simulated transports provide their own connections for channels. With any other transport, channels use TCP. */
type ChannelTransport = Transport & { readonly connections?: Connections | undefined }

/**
 * Manages the channels for all of a node's services. A node with no services still listens, so it can act as a relay.
 */
export class NodeChannels {
  readonly multiplexer: Multiplexer
  readonly clock: LoadAwareClock
  readonly routes: Routes
  readonly #context: RoutingContext
  readonly #relay: Relay
  readonly #isLessProtected: boolean
  #listening: Promise<() => Promise<void>> | undefined
  #callsBack = false

  constructor(owner: ChannelOwner) {
    const { bound, keyring, driver } = owner
    const { connections, isProtected = false }: ChannelTransport = driver.environment.transport
    const port = boundPorts.get(bound)
    this.#isLessProtected = connections === undefined && isProtected && keyring === undefined && port?.tls === undefined
    const overTcp = (): Connections =>
      tcpConnections(bound, {
        opened: () => driver.report(extraPort(bound)),
        problem: (problem) => driver.feed(problemInput(problem)),
      })
    this.#context = contextOf(owner, connections ?? overTcp())
    this.multiplexer = new Multiplexer((options) => this.open(options), driver.environment.scheduler)
    this.#relay = new Relay(this.#context)
    this.clock = this.#context.clock
    this.routes = this.#relay.routes
    this.#context.services.set(this.#relay.service, this.#relay)
    const figures = serveFigures(owner.gossip, () => driver.environment.clock().monotonicMs)
    if (!owner.node.isObserver) this.#context.services.set(figures.service, figures)
    // With a custom transport, channels need an extra TCP port. Don't open it until a service needs it.
    if ((connections ?? port) !== undefined && !this.#isLessProtected) void this.#listen()
  }

  open(options: ChannelOptions): Channels {
    const accept: Service['accept'] = (channel) => {
      this.routes.accepted(channel)
      return options.accept(channel)
    }
    const service = { ...options, accept }
    const { services, channels } = this.#context
    if (this.#isLessProtected) {
      throw new ConfigError(
        'messaging cannot use a custom transport, so its traffic would not be encrypted; pass "encryptionKeys" to createGossip',
      )
    }
    if (services.has(service.service)) throw new LifecycleError(`this node has already opened "${service.service}"`)
    services.set(service.service, service)
    if (!this.#callsBack) this.#relay.callBack()
    this.#callsBack = true
    return {
      listening: this.#listen().then(() => undefined),
      connect: (peer, at, events) =>
        new PeerChannel(this.#context, { peer, service, events }).open((salt) => this.routes.any$(peer, at, salt)),
      close: () => {
        if (services.get(service.service) === service) services.delete(service.service)
        for (const channel of channels) if (channel.service === service) channel.end()
      },
    }
  }

  /**
   * Called when the node stops. Leaves the services' channels open, because each service closes its own after sending
   * its last frames.
   */
  async close(): Promise<void> {
    this.#context.services.clear()
    this.#relay.close()
    for (const channel of this.#context.channels) if (channel.service === undefined) channel.end()
    const stopListening = await this.#listening?.catch(() => undefined)
    await stopListening?.()
  }

  #listen(): Promise<() => Promise<void>> {
    const accept = (connection: FrameConnection): void => {
      new PeerChannel(this.#context).open(() => answer$(connection))
    }
    this.#listening ??= this.#context.connections.listen(accept).catch((cause: unknown) => {
      this.#listening = undefined // the next service tries again
      throw cause
    })
    return this.#listening
  }
}

const extraPort = (bound: Address): Report => ({
  kind: 'extra-port',
  message:
    `this node also listens on TCP port ${formatAddress(bound)}, because messaging and the features built on it ` +
    'cannot use a custom transport; make sure peers can reach that port',
})

const contextOf = (owner: ChannelOwner, connections: Connections): RoutingContext => {
  const { gossip, node, keyring, driver } = owner
  const { config, environment } = driver
  const namespace = gossip.namespace('relay')
  const load = { awakeMs: () => node.awakeMsAt(environment.clock()), roundTripMs: () => node.roundTrips.longMs }
  const ifAlive = (peer: PeerName): Replica | undefined => {
    const replica = node.peers.get(peer)
    return replica?.status === 'alive' ? replica : undefined
  }
  return {
    connections,
    cluster: config.settings.cluster,
    name: node.own.name,
    keyring,
    clock: new LoadAwareClock(load, environment.scheduler),
    channels: new Set(),
    services: new Map(),
    admissionFault: (peer, { remote, certificate }) =>
      certificate?.fault ?? admissionFault(peer, remote, certificate?.names, config.admit)?.detail,
    count: owner.trafficCounter.count,
    report: driver.report,
    addressOf: (peer) => ifAlive(peer)?.address,
    aliveSinceMs: (peer) => ifAlive(peer)?.statusSinceMs,
    gone$: gossip.membership$.pipe(
      filter(({ kind }) => kind !== 'joined' && kind !== 'recovered'),
      map(({ peer }) => peer),
    ),
    relays: () => {
      const live = [...gossip.peers.values()].filter(({ status }) => status === 'alive')
      return pickSome(environment.random, live, live.length)
        .sort((one, other) => Number(one.isDraining) - Number(other.isDraining))
        .map(({ name }) => name)
    },
    askForCalls: (peers) => {
      try {
        if (gossip.status === 'stopped') return
        if (peers.length > 0) namespace.set('unreachable', peers)
        else namespace.delete('unreachable')
      } catch (cause) {
        driver.report({
          kind: 'transport',
          message: `this node cannot request reverse connections from the peers it is unable to reach: ${reasonOf(cause)}`,
        })
      }
    },
    callers$: () =>
      namespace.values$('unreachable').pipe(
        map((lists) => [...lists].filter(([, list]) => Array.isArray(list) && list.includes(node.own.name))),
        map((lists) => lists.map(([peer]) => peer)),
      ),
  }
}
