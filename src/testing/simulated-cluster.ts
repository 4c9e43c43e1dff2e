import { isLeft } from 'fp-ts/lib/Either.js'
import { mergeOptions, parseOptions } from '../api/options/parse.js'
import type { Schema, ValuesOf } from '../api/options/schema.js'
import type { Address } from '../core/lib/address.js'
import type { Random } from '../core/lib/random.js'
import { ConfigError, GossipError } from '../lib/errors.js'
import { GossipInstance } from '../api/gossip.js'
import type { Gossip, NodeStatus } from '../api/types.js'
import { seededRandom } from '../lib/random.js'
import { introductionsAmong } from './introductions.js'
import { NodeTime } from './node-time.js'
import type { NodeOptions, SimulatedClusterOptions } from './simulated-cluster-options.js'
import { SimulatedCore } from './simulated-core.js'
import { SimulatedNetwork } from './simulated-network.js'
import type { SimulatedTransport } from './simulated-transport.js'
import { VirtualScheduler } from './virtual-scheduler.js'

interface Process<V extends object> {
  readonly gossip: GossipInstance<V>
  readonly time: NodeTime
  readonly transport: SimulatedTransport
  readonly nodeOptions: NodeOptions
}

const clusterName = 'simulation'

/** The port of every simulated node; its host is its name. */
export const simulatedPort = 7000

/**
 * A whole cluster in one process and in virtual time: real nodes over a simulated network. Time moves only by `advanceBy`
 * and `runUntil`.
 *
 * @example
 * const cluster = new SimulatedCluster({ seed: 7, link: { latencyMs: 5, loss: 0.05 } })
 * const [a, b] = cluster.startMany(['a', 'b'])
 * cluster.advanceBy(5000)
 * a.set('load', 0.3)
 * cluster.runUntil(() => b.value('a:7000', 'load') === 0.3, 10_000)
 */
export class SimulatedCluster<S extends Schema = Schema> {
  /** The virtual time of the cluster. `advanceBy` and `runUntil` advance it. */
  readonly scheduler = new VirtualScheduler()
  /** Seeded random numbers, which tests may use, too. */
  readonly random: Random
  /** The network between the nodes. */
  readonly network: SimulatedNetwork
  /** The CPU core that all nodes share. */
  readonly core: SimulatedCore
  readonly #running = new Map<string, Process<ValuesOf<S>>>()
  /** For each prepared node, the function that binds its transport. */
  readonly #binds = new Map<string, () => Address>()
  /** The options of stopped nodes, for `restart`. */
  readonly #gone = new Map<string, NodeOptions>()

  constructor(private readonly cluster: SimulatedClusterOptions<S> = {}) {
    this.random = seededRandom(cluster.seed ?? 1)
    const { link = {}, encode = false, inputCostMs = 0 } = cluster
    this.core = new SimulatedCore(this.scheduler, inputCostMs)
    this.network = new SimulatedNetwork({ scheduler: this.scheduler, random: this.#derived(), link, encode })
  }

  /** The names of all running, paused and prepared nodes. */
  get names(): readonly string[] {
    return [...this.#running.keys()]
  }

  /** The node of that name; throws if it does not run. */
  gossip(name: string): Gossip<ValuesOf<S>> {
    return this.#process(name).gossip
  }

  /** @internal The state machine of a running node, with its state. */
  node(name: string): NonNullable<GossipInstance<ValuesOf<S>>['node']> {
    const { node } = this.#process(name).gossip
    if (node === undefined) throw new Error(`${name} does not run yet: call run("${name}") first`)
    return node
  }

  /** Resets all connections for messages from and to a node, as a restart of its proxy does. Frames in transit are lost. */
  resetConnections(name: string): void {
    this.network.messaging.reset(this.time(name))
  }

  /** The clocks of a running node. */
  time(name: string): NodeTime {
    return this.#process(name).time
  }

  /**
   * Prepares a node that `run` will start, so that its streams can be subscribed to before anything happens on them.
   */
  prepare(name: string, nodeOptions: NodeOptions<S> = {}): Gossip<ValuesOf<S>> {
    if (this.#running.has(name)) throw new Error(`${name} runs already`)
    const { clockOffsetMs = 0 } = nodeOptions
    const time = new NodeTime(this.scheduler, Math.floor(this.random() * 1e9), this.core)
    time.step(clockOffsetMs)
    const transport = this.network.transport(time)
    const seeds = (nodeOptions.seeds ?? this.names.slice(0, 1)).map((seed) => `${seed}:${simulatedPort}`)
    const place = { cluster: clusterName, host: name, port: simulatedPort, seeds }
    const options = mergeOptions({ ...place, ...this.cluster.options }, nodeOptions.options)
    const config = parseOptions(options, { ...this.cluster.settings, ...nodeOptions.settings })
    if (isLeft(config)) throw new ConfigError(config.left)
    if (config.right.keys !== undefined) this.network.encodes = true
    const watch = this.cluster.watch ?? (() => undefined)
    const environment = { transport, scheduler: time, clock: time.clock, random: this.#derived(), watch }
    const gossip = new GossipInstance<ValuesOf<S>>(config.right, environment)
    const process = { gossip, time, transport, nodeOptions }
    this.#running.set(name, process)
    // the node may also stop through its own API, or after a name conflict
    const ended = (): void => this.#ended(name, process)
    gossip.heartbeats$.subscribe({ complete: ended, error: ended })
    gossip.status$.subscribe({ next: rethrowInternalError, error: ended })
    this.#binds.set(name, () => transport.bind(gossip.codec(), { host: name, port: simulatedPort }))
    return gossip
  }

  /** Starts a prepared node. If that fails, the node is removed. */
  run(name: string): void {
    const bind = this.#binds.get(name)
    this.#binds.delete(name)
    if (bind === undefined) throw new Error(`${name} is not prepared, or runs already`)
    try {
      this.#process(name).gossip.run(bind())
    } catch (cause) {
      this.crash(name)
      throw cause
    }
  }

  /** Starts a node: its first round follows at once. */
  start(name: string, nodeOptions: NodeOptions<S> = {}): Gossip<ValuesOf<S>> {
    const gossip = this.prepare(name, nodeOptions)
    this.run(name)
    return gossip
  }

  /** Starts several, the first one being the seed of the others. */
  startMany<const N extends readonly string[]>(
    names: N,
    nodeOptions: NodeOptions<S> = {},
  ): { -readonly [I in keyof N]: Gossip<ValuesOf<S>> } {
    const gossips = names.map((name) => this.start(name, nodeOptions))
    return gossips as { -readonly [I in keyof N]: Gossip<ValuesOf<S>> }
  }

  /**
   * Makes all running nodes know each other at once. This skips the join phase, whose cost grows with the square of the
   * cluster size.
   */
  introduce(): void {
    Array.from(this.introductions())
  }

  /** Like `introduce`, but yields after each node, so that the caller can interrupt it. */
  *introductions(): Generator<string> {
    const { names } = this
    const members = names.map((name) => ({ node: this.node(name), nowMs: this.time(name).now() }))
    const { cluster = clusterName } = this.cluster.options ?? {}
    for (const [i, message] of introductionsAmong(members, cluster).entries()) {
      const { address } = message.sender
      const name = names[i] as string
      const unreachable = (): void => undefined
      const parcel = { message, encoded: undefined, from: address, to: address, unreachable }
      // as if with a certificate, so that the node does not have to confirm hearsay
      this.#process(name).transport.arrive(parcel, [message.sender.name])
      yield name
    }
  }

  /** Kills a process. It sends no goodbye, and loses its unsent writes. */
  crash(name: string): void {
    const process = this.#process(name)
    process.transport.crash()
    this.network.messaging.crash(process.time)
    void process.gossip.stop()
    this.#ended(name, process)
  }

  /** Lets a node say goodbye and stop. */
  leave(name: string): void {
    const process = this.#process(name)
    void process.gossip.leave()
    this.#ended(name, process)
  }

  /** Starts a node again under its name, as a new generation with an empty map. `clockOffsetMs`: how its wall clock is off now. */
  restart(name: string, clockOffsetMs = 0): Gossip<ValuesOf<S>> {
    if (this.#running.has(name)) this.crash(name)
    const former = this.#gone.get(name) as NodeOptions<S> | undefined
    return this.start(name, { ...former, clockOffsetMs })
  }

  /** Pauses a process, like SIGSTOP. */
  pause(name: string): void {
    this.time(name).pause()
  }

  resume(name: string): void {
    this.time(name).resume()
  }

  /** Lets virtual time pass. */
  advanceBy(ms: number): void {
    this.scheduler.advanceBy(ms)
  }

  /** Advances time in steps of `stepMs` until the condition holds. Returns the elapsed time, or `undefined` after `withinMs`. */
  runUntil(condition: () => boolean, withinMs: number, stepMs = 50): number | undefined {
    const startMs = this.scheduler.now()
    while (!condition()) {
      const leftMs = startMs + withinMs - this.scheduler.now()
      if (leftMs <= 0) return undefined
      this.scheduler.advanceBy(Math.min(stepMs, leftMs))
    }
    return this.scheduler.now() - startMs
  }

  #process(name: string): Process<ValuesOf<S>> {
    const process = this.#running.get(name)
    if (process === undefined) throw new Error(`${name} does not run; running: ${this.names.join(', ')}`)
    return process
  }

  #ended(name: string, process: Process<ValuesOf<S>>): void {
    if (this.#running.get(name) !== process) return
    this.#running.delete(name)
    this.#binds.delete(name)
    this.#gone.set(name, process.nodeOptions)
  }

  #derived(): Random {
    return seededRandom(Math.floor(this.random() * 2 ** 31))
  }
}

/** A real node only reports an unexpected error. In a simulation RxJS rethrows it as uncaught, so that the test fails. */
const rethrowInternalError = ({ reason }: NodeStatus): void => {
  if (reason !== undefined && !(reason instanceof GossipError)) throw reason
}
