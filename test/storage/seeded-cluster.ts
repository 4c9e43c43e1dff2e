import type { Diagnostic, Gossip, GossipOptions } from 'grapevine-rx'
import { storeSeeds } from 'grapevine-rx/storage'
import { differences, SimulatedCluster } from 'grapevine-rx/testing'
import { type SeedEntry, seedsType } from '../../src/storage/seed-row.js'
import { SimulatedDatabase } from './simulated-database.js'

export const hostsOf = (prefix: string, count: number): string[] =>
  Array.from({ length: count }, (_, i) => `${prefix}${i}`)

/** Nodes that know only their database. Each has a machine of its own, whose clock is off by up to two hours. */
export class SeededCluster {
  readonly cluster: SimulatedCluster
  readonly database: SimulatedDatabase
  /** The nodes that have bootstrapped a cluster: they have joined without the reply of a member. */
  readonly founders: string[] = []
  readonly diagnostics: Diagnostic[] = []

  constructor(seed = 1) {
    this.cluster = new SimulatedCluster({
      seed,
      link: { latencyMs: 1 },
      watch: ({ address }, input, effects) => {
        const isFromMember = input.kind === 'message' && !(input.message.type === 'reply' && input.message.isJoining)
        if (!isFromMember && effects.some(({ kind }) => kind === 'joined')) this.founders.push(address.host)
      },
    })
    this.database = new SimulatedDatabase(this.cluster.scheduler)
  }

  get listedHosts(): string[] {
    const { entries } = JSON.parse(this.database.rowOf(seedsType, 'simulation')!.state!) as { entries: SeedEntry[] }
    return entries.map(({ address }) => address.replace(':7000', ''))
  }

  start(host: string, options: Partial<GossipOptions> = {}): Gossip {
    const { cluster } = this
    const seeds = storeSeeds(this.database.storeFor(host, () => time))
    const clockOffsetMs = Math.floor(cluster.random() * 7_200_000)
    const gossip = cluster.prepare(host, { machine: `machine-${host}`, clockOffsetMs, options: { seeds, ...options } })
    const time = cluster.time(host)
    gossip.diagnostics$.subscribe((diagnostic) => this.diagnostics.push(diagnostic))
    cluster.run(host)
    return gossip
  }

  /** Rejects unless all are ready in time. */
  async startAll(hosts: readonly string[], withinMs = 3000): Promise<void> {
    await this.cluster.settle(Promise.all(hosts.map((host) => this.start(host).ready())), withinMs)
  }

  /** Starts the nodes, and gives them the time to list themselves. */
  async form(hosts: readonly string[]): Promise<this> {
    await this.startAll(hosts)
    await this.cluster.advanceByAsync(2000)
    return this
  }

  async leaveAll(hosts: readonly string[]): Promise<void> {
    await this.cluster.settle(Promise.all(hosts.map((host) => this.cluster.gossip(host).leave())), 2500)
  }

  async expectOneCluster(withinMs = 15_000): Promise<void> {
    await this.cluster.runUntilAsync(() => differences(this.cluster).length === 0, withinMs, 250)
    expect(differences(this.cluster)).toEqual([])
  }

  messagesOf(kind: Diagnostic['kind']): string[] {
    return this.diagnostics.filter((diagnostic) => diagnostic.kind === kind).map(({ message }) => message)
  }
}
