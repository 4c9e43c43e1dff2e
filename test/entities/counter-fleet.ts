import type { Diagnostic } from 'grapevine-rx'
import {
  createEntities,
  type Entities,
  type EntitiesOptions,
  type EntityError,
  replicatedMemory,
} from 'grapevine-rx/entities'
import { SimulatedCluster, type SimulatedClusterOptions } from 'grapevine-rx/testing'

const commands = { add: (count: number, by: number) => ({ state: count + by, reply: count + by }) }

export type Counters = Entities<number, typeof commands>
export type CounterOptions = Partial<EntitiesOptions<number, typeof commands>>

/** Enough ids to use most shards. */
export const ids = Array.from({ length: 100 }, (_, i) => `counter-${i}`)

/** Simulated nodes with counters. A command adds its value, and the reply is the new count. */
export class CounterFleet {
  readonly cluster: SimulatedCluster
  readonly diagnostics: Diagnostic[] = []
  readonly #crashed = new Set<unknown>()
  readonly #counters = new Map<string, Counters>()

  constructor(
    hosts: readonly string[],
    private readonly options: CounterOptions = {},
    clusterOptions: SimulatedClusterOptions = {},
  ) {
    this.cluster = new SimulatedCluster({ link: { latencyMs: 1 }, ...clusterOptions })
    for (const host of hosts) this.start(host)
    this.cluster.advanceBy(5000)
  }

  /** The kinds of the problems that entities have reported. */
  get problems(): string[] {
    return [...new Set(this.diagnostics.map(({ kind }) => kind))].filter((kind) => kind.startsWith('entities-'))
  }

  start(host: string, roles: readonly string[] = []): Counters {
    this.cluster.start(host, { seeds: this.cluster.names, options: { roles } })
    return this.create(host)
  }

  /** Starts two processes on each machine: `m1a`, `m1b` and so on. */
  startOnMachines(machines: readonly string[]): void {
    for (const machine of machines) {
      for (const host of [`${machine}a`, `${machine}b`]) {
        this.cluster.start(host, { seeds: this.cluster.names, machine })
        this.create(host)
      }
    }
    this.cluster.advanceBy(3000)
  }

  /** Creates the counters on a node that runs. */
  create(host: string, options = this.options): Counters {
    const gossip = this.cluster.gossip(host)
    gossip.diagnostics$.subscribe((diagnostic) => this.#crashed.has(gossip) || this.diagnostics.push(diagnostic))
    const counters = createEntities(gossip, 'counter', { store: replicatedMemory(), initial: 0, commands, ...options })
    this.#counters.set(host, counters)
    return counters
  }

  on(host: string): Counters {
    return this.#counters.get(host)!
  }

  /** Advances the time until each command has its reply, or the code of its error. */
  settle(calls: readonly Promise<unknown>[]): Promise<unknown[]> {
    const outcomes = calls.map((call) => call.catch((error: unknown) => (error as EntityError).code))
    return this.cluster.settle(Promise.all(outcomes), 120_000)
  }

  /** Adds to all counters. Returns the different outcomes. */
  async addToAll(host: string, by = 1): Promise<unknown[]> {
    return [...new Set(await this.settle(ids.map((id) => this.on(host).dispatch(id, 'add', by))))].sort()
  }

  /** A killed process reports nothing. */
  crash(host: string): void {
    this.#crashed.add(this.cluster.gossip(host))
    this.cluster.crash(host)
  }

  switchOff(machine: string): void {
    for (const host of this.cluster.namesOn(machine)) this.#crashed.add(this.cluster.gossip(host))
    this.cluster.switchOff(machine)
  }

  /** Returns the result of some work, and how much virtual time it took. */
  async timed<T>(work: () => Promise<T>): Promise<{ readonly result: T; readonly ms: number }> {
    const fromMs = this.cluster.scheduler.now()
    const result = await work()
    return { result, ms: this.cluster.scheduler.now() - fromMs }
  }

  async leave(host: string): Promise<void> {
    this.cluster.leave(host)
    await this.cluster.runUntilAsync(() => !this.cluster.names.includes(host), 30_000, 10)
  }
}
