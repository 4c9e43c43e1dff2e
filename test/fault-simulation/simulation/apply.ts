import type { Json } from '../../../src/core/lib/json.js'
import type { GossipNode } from '../../../src/core/node.js'
import { ValueError } from '../../../src/lib/errors.js'
import { perfectLink } from '../../../src/testing/link.js'
import type { SimulatedCluster } from '../../../src/testing/simulated-cluster.js'
import { type Fault, seedsOf, type FaultSimulation } from './simulation.js'

/** The largest overhead of an entry, without its padding. */
const aroundValueBytes = 80

/** The last write of each key on a host; `undefined` for a deletion. Expiring values are left out. */
export type LastWritten = ReadonlyMap<string, Json | undefined>

/** Applies faults to a cluster; numbers its writes, so that no two values are equal. */
export class FaultInjector {
  /** Writes that a node refused: it had as many keys as it may have. */
  refusedWrites = 0
  #writes = 0
  /** For each host, the first host of the node that it belongs to. */
  readonly #owners: Map<string, string>
  readonly #written = new Map<string, Map<string, Json | undefined>>()
  /** The processes that no fault has ended. */
  readonly #spared = new Set<GossipNode>()

  constructor(
    private readonly cluster: SimulatedCluster,
    private readonly simulation: FaultSimulation,
  ) {
    this.#owners = new Map(simulation.nodes.map((node) => [node, node]))
  }

  /** Applies a fault if that is possible. Returns whether it was. */
  apply(fault: Fault): boolean {
    const { cluster } = this
    switch (fault.kind) {
      case 'links':
        cluster.network.setLinks(fault.rule)
        return true
      case 'link':
        cluster.network.setLink(fault.from, fault.to, fault.rule)
        return true
      case 'cut':
        cluster.network.cut(fault.from, fault.to)
        return true
      case 'partition':
        cluster.network.partition(...fault.groups)
        return true
      case 'heal':
        cluster.network.heal()
        return true
      case 'core':
        cluster.core.costMs = fault.costMs
        return true
      case 'restart':
        return this.start(fault.node, fault.clockOffsetMs)
      case 'move':
      case 'namesake':
        return this.#elsewhere(fault)
      default:
        if (!cluster.names.includes(fault.node)) return false
        this.#applyTo(fault)
        return true
    }
  }

  /** Starts the node of a host, killing what runs there. */
  start(host: string, clockOffsetMs: number): boolean {
    const { cluster, simulation } = this
    const node = this.#owners.get(host)
    if (node === undefined) return false
    this.#kill(host)
    this.#written.delete(host)
    const options = { ...simulation.own?.[host], ...(simulation.stableNames ? { name: node } : {}) }
    cluster.start(host, { clockOffsetMs, seeds: seedsOf(simulation), settings: options })
    this.#spared.add(cluster.node(host))
    return true
  }

  /**
   * The last actions of every simulation: the network heals, all processes run at normal speed, and each writes once more.
   * Wrong wall clocks stay wrong.
   */
  endFaults(): void {
    const { cluster } = this
    cluster.network.heal()
    cluster.network.setLinks(perfectLink)
    cluster.core.costMs = 0
    for (const host of cluster.names) cluster.resume(host)
    cluster.advanceBy(cluster.core.lateMs) // an overload lasts until the core has worked off its queue
    for (const host of cluster.names) cluster.time(host).drift(1)
    this.#provideSeed()
    for (const node of cluster.names) this.apply({ kind: 'write', node, keys: ['last'], bytes: 0 })
  }

  /** The processes that have stopped although no fault ended them. */
  selfStopped(): GossipNode[] {
    const running = this.cluster.names.map((host) => this.cluster.node(host))
    return [...this.#spared].filter((node) => !running.includes(node))
  }

  /** What the application of that host wrote last, since its process was started. */
  lastWritten(host: string): LastWritten {
    return this.#written.get(host) ?? new Map<string, Json>()
  }

  /** Nodes that do not know each other need a running seed. One that may still lose a name conflict does not count. */
  #provideSeed(): void {
    const running = this.cluster.names
    const isSafe = (seed: string): boolean =>
      running.includes(seed) &&
      running.every((host) => host === seed || this.#owners.get(host) !== this.#owners.get(seed))
    const seeds = seedsOf(this.simulation)
    if (seeds.some(isSafe)) return
    const host = seeds.find((seed) => !running.includes(seed)) ?? 'n0'
    this.#owners.set(host, 'newcomer')
    this.start(host, 0)
    // A refusal that the replaced process has just sent still stops its rival. That loss of a name counts as one of the faults.
    if (running.includes(host)) this.cluster.advanceBy(10)
  }

  #elsewhere({ kind, node: from, to, clockOffsetMs }: Extract<Fault, { to: string; node: string }>): boolean {
    const node = this.#owners.get(from)
    if (!this.simulation.stableNames || node === undefined || this.cluster.names.includes(to)) return false
    if (kind === 'move') {
      this.#kill(from)
      this.#owners.delete(from)
    }
    this.#owners.set(to, node)
    return this.start(to, clockOffsetMs)
  }

  #kill(host: string): void {
    if (!this.cluster.names.includes(host)) return
    this.#spared.delete(this.cluster.node(host))
    this.cluster.crash(host)
  }

  #applyTo(fault: Exclude<Extract<Fault, { node: string }>, { kind: 'restart' | 'move' | 'namesake' }>): void {
    const { cluster } = this
    const { node } = fault
    const time = cluster.time(node)
    switch (fault.kind) {
      case 'crash':
        return this.#kill(node)
      case 'leave':
        cluster.resume(node)
        if (!cluster.names.includes(node)) return // it has just stopped because of a name conflict
        this.#spared.delete(cluster.node(node))
        return cluster.leave(node)
      case 'pause':
        return cluster.pause(node)
      case 'resume':
        return cluster.resume(node)
      case 'step':
        return time.step(fault.byMs)
      case 'drift':
        return time.drift(fault.rate)
      case 'delete':
        for (const key of time.paused ? [] : fault.keys) this.#delete(node, key)
        return
      case 'write':
        for (const key of time.paused ? [] : fault.keys) this.#write(node, key, fault.bytes, fault.ttlMs)
    }
  }

  #delete(host: string, key: string): void {
    this.cluster.gossip(host).delete(key)
    this.#note(host).set(key, undefined)
  }

  #write(host: string, key: string, bytes: number, ttlMs: number | undefined): void {
    this.#writes += 1
    const most = (this.simulation.options.maxEntryBytes ?? Infinity) - aroundValueBytes
    const value = bytes === 0 ? this.#writes : `${this.#writes}:${'x'.repeat(Math.min(bytes, most))}`
    const { wallMs } = this.cluster.time(host).clock()
    try {
      this.cluster.gossip(host).set(key, value, ttlMs === undefined ? undefined : wallMs + ttlMs)
    } catch (refusal) {
      if (!(refusal instanceof ValueError && refusal.message.includes('has used its share'))) throw refusal
      this.refusedWrites += 1
      return
    }
    if (ttlMs === undefined) this.#note(host).set(key, value)
    else this.#note(host).delete(key)
  }

  #note(host: string): Map<string, Json | undefined> {
    let written = this.#written.get(host)
    if (written === undefined) {
      written = new Map<string, Json | undefined>()
      this.#written.set(host, written)
    }
    return written
  }
}
