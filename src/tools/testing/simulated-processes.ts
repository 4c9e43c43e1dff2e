import { isLeft } from 'fp-ts/lib/Either.js'
import { copyNodeOptions, mergeOptions, parseOptions } from '../../gossip/node/options/parse.js'
import type { AllOptions } from '../../gossip/node/options/options.js'
import { withoutUndefined } from '../../lib/arguments.js'
import { type Address, formatAddress } from '../../lib/pure/address.js'
import type { Random } from '../../lib/pure/random.js'
import { ConfigError, GossipError } from '../../lib/errors.js'
import { isWildcard } from '../../lib/hosts.js'
import { GossipInstance } from '../../gossip/node/gossip.js'
import type { StatusDetails } from '../../gossip/node/contract/lifecycle-types.js'
import { seededRandom } from '../../lib/random.js'
import { NodeTime, type SimulatedCore } from './node-time.js'
import {
  checkNodeOptions,
  type NodeOptions,
  type SimulatedClusterOptions,
  type ValuesFor,
} from './simulated-cluster-options.js'
import type { SimulatedNetwork, SimulatedTransport } from './simulated-network.js'
import type { VirtualScheduler } from './virtual-scheduler.js'

/** What all of a cluster's processes share. */
interface World {
  readonly scheduler: VirtualScheduler
  readonly random: Random
  readonly network: SimulatedNetwork
  readonly core: SimulatedCore
}

interface SimulatedProcess<S extends object> {
  readonly gossip: GossipInstance<ValuesFor<S>>
  readonly time: NodeTime
  readonly transport: SimulatedTransport
  readonly known: KnownNode<S>
}

/** What we remember about a node after it stops, so `restart` and network faults can still refer to it. */
interface KnownNode<S extends object> {
  readonly nodeOptions: NodeOptions<S>
  address: Address
  /** The name its peers know it by, or `undefined` until it runs. */
  peerName?: string
}

/** The default port for simulated nodes. Each node uses its name as its host. */
export const simulatedPort = 7000

/** Returns a separate generator, so that drawing from it doesn't change the original's sequence. */
export const derivedRandom = (random: Random): Random => seededRandom(Math.floor(random() * 2 ** 31))

/** Creates, starts and kills a `SimulatedCluster`'s processes, and finds them by either of their names. */
export class SimulatedProcesses<S extends object> {
  readonly #running = new Map<string, SimulatedProcess<S>>()
  /** The most recent node with each name, even if it has stopped. */
  readonly #known = new Map<string, KnownNode<S>>()

  constructor(
    private readonly world: World,
    private readonly setup: SimulatedClusterOptions<S>,
  ) {}

  get names(): readonly string[] {
    return [...this.#running.keys()]
  }

  /**
   * Maps the name that peers know a node by (such as `a:7000`) to the name passed to `start` (`a`). Any other name is
   * returned unchanged.
   */
  givenName(name: string): string {
    if (this.#known.has(name)) return name
    return [...this.#known].findLast(([, { peerName }]) => peerName === name)?.[0] ?? name
  }

  addressOf(name: string): Address {
    return this.#known.get(this.givenName(name))?.address ?? { host: name, port: simulatedPort }
  }

  get(name: string): SimulatedProcess<S> {
    const process = this.#running.get(this.givenName(name))
    if (process === undefined) throw new Error(`${name} is not running; running nodes: ${this.names.join(', ')}`)
    return process
  }

  /** Returns the options of the most recent node with this given name, even if it has stopped. */
  lastOptionsOf(givenName: string): NodeOptions<S> | undefined {
    return this.#known.get(givenName)?.nodeOptions
  }

  prepare(name: string, given: NodeOptions<S>): GossipInstance<ValuesFor<S>> {
    const { core, network, random, scheduler } = this.world
    if (this.#running.has(name)) throw new Error(`${name} is already running`)
    const nodeOptions = checkNodeOptions(given)
    const { machine } = nodeOptions
    if (machine !== undefined && network.switchedOff.has(machine))
      throw new Error(`${name} cannot start, because ${machine} is switched off: call switchOn("${machine}") first`)
    const time = new NodeTime(scheduler, Math.floor(random() * 1e9), core)
    time.step(nodeOptions.clockOffsetMs ?? 0)
    const transport = network.transport(time)
    const config = this.#configOf(name, nodeOptions)
    if (config.keys !== undefined) network.encodes = true
    const watch = this.setup.watch ?? (() => undefined)
    const environment = { transport, scheduler: time, clock: time.clock, random: derivedRandom(random), watch }
    const gossip = new GossipInstance<ValuesFor<S>>(config, environment, { isSimulated: true })
    const known = { nodeOptions, address: { host: config.host, port: config.ports[0] ?? simulatedPort } }
    const process = { gossip, time, transport, known }
    if (machine === undefined) network.machines.delete(known.address.host)
    else network.machines.set(known.address.host, machine)
    this.#known.set(name, known)
    this.#running.set(name, process)
    // the node may also stop through its own API, or after a name conflict
    const ended = (): void => this.#ended(name, process)
    gossip.heartbeats$.subscribe({ complete: ended, error: ended })
    gossip.statusDetails$.subscribe({ next: rethrowInternalError, error: ended })
    return gossip
  }

  run(name: string): void {
    const { network } = this.world
    const process = this.#running.get(name)
    if (process === undefined || process.gossip.node !== undefined)
      throw new Error(`${name} is not prepared or is already running`)
    const { gossip, transport, known } = process
    const { host, ports } = gossip.config
    const port = ports.find((port) => network.transportAt({ host, port }) === undefined) ?? known.address.port
    try {
      known.address = transport.bind(gossip.sessions(), { host, port })
      gossip.run(known.address, undefined, known.nodeOptions.createNode)
      known.peerName = gossip.name
    } catch (cause) {
      this.crash(name)
      throw cause
    }
  }

  crash(name: string): void {
    const process = this.get(name)
    process.transport.crash()
    void process.gossip.stop()
    this.#ended(this.givenName(name), process)
  }

  /** Throws a `ConfigError` for an invalid option. */
  #configOf(name: string, nodeOptions: NodeOptions<S>): GossipInstance<ValuesFor<S>>['config'] {
    const withPort = (seed: string): string => (seed.includes(':') ? seed : formatAddress(this.addressOf(seed)))
    const seeds = (nodeOptions.seeds ?? this.names.slice(0, 1)).map(withPort)
    const place = { cluster: 'simulation', host: name, port: simulatedPort, seeds, zone: nodeOptions.machine }
    const copy = (options: Partial<AllOptions> | undefined) => copyNodeOptions(options ?? {}, {})
    const given = mergeOptions(copy(this.setup.options), copy(nodeOptions.options))
    const options = { ...place, ...withoutUndefined(given) }
    // A simulated node's only address is its name, so use that in place of a wildcard.
    if (isWildcard(options.host)) options.host = name
    const timing = this.setup.regularRounds === true ? { roundJitterMs: 0 } : {}
    const config = parseOptions(options, { ...timing, ...this.setup.settings, ...nodeOptions.settings })
    if (isLeft(config)) throw new ConfigError(config.left)
    return config.right
  }

  #ended(name: string, process: SimulatedProcess<S>): void {
    if (this.#running.get(name) === process) this.#running.delete(name)
  }
}

/** Rethrows an unexpected error so that the test fails. A real node would only report it. */
const rethrowInternalError = ({ reason }: StatusDetails): void => {
  if (reason !== undefined && !(reason instanceof GossipError)) throw reason
}
