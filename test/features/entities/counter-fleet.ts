import { createEntities, type Entities, type EntitiesOptions, type EntityError } from 'grapevine-rx/entities'
import { memoryStore, type SimulatedClusterOptions } from 'grapevine-rx/testing'
import { SimulatedDeployment } from '../../support/simulated-deployment.js'

const commands = { add: (count: number, by: number) => ({ state: count + by, reply: count + by }) }

export type Counters = Entities<number, typeof commands>
export type CounterOptions = Partial<EntitiesOptions<number, typeof commands>>

export const ids = Array.from({ length: 100 }, (_, i) => `counter-${i}`)

/** Simulated nodes with counters. A command adds its value, and the reply is the new count. */
export class CounterFleet extends SimulatedDeployment<Counters, CounterOptions> {
  constructor(hosts: readonly string[], options: CounterOptions = {}, clusterOptions: SimulatedClusterOptions = {}) {
    const store = memoryStore()
    super(
      ({ gossip, config = options }) => createEntities(gossip, 'counter', { store, initial: 0, commands, ...config }),
      { link: { latencyMs: 1 }, ...clusterOptions },
    )
    this.startAll(hosts, 5000)
  }

  /** The kinds of the problems that entities have reported. */
  get problems(): string[] {
    return [...new Set(this.diagnostics.map(({ kind }) => kind))].filter(
      (kind) => kind.startsWith('entities-') || kind === 'not-handed-over',
    )
  }

  /** Starts two processes on each machine: `m1a`, `m1b` and so on. */
  startOnMachines(machines: readonly string[]): void {
    for (const machine of machines) {
      for (const host of [`${machine}a`, `${machine}b`]) this.start(host, undefined, { machine })
    }
    this.cluster.advanceBy(3000)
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

  /** Returns the result of some work, and how much virtual time it took. */
  async timed<T>(work: () => Promise<T>): Promise<{ readonly result: T; readonly ms: number }> {
    const fromMs = this.nowMs
    const result = await work()
    return { result, ms: this.nowMs - fromMs }
  }
}
