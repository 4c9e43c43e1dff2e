import type { Gossip, GossipOptions } from 'grapevine-rx'
import { storeSeeds } from 'grapevine-rx/storage'
import { differences, type SimulatedCluster } from 'grapevine-rx/testing'
import { type SeedEntry, seedsType } from '../../../src/features/storage/seed-row.js'
import { SimulatedDeployment } from '../../support/simulated-deployment.js'
import { SimulatedDatabase } from './simulated-database.js'

export const hostsOf = (prefix: string, count: number): string[] =>
  Array.from({ length: count }, (_, i) => `${prefix}${i}`)

/** Nodes that know only their database. Each has a machine of its own, whose clock is off by up to two hours. */
export class SeededCluster extends SimulatedDeployment<Gossip, Partial<GossipOptions>> {
  readonly database = new SimulatedDatabase(this.cluster.scheduler)
  /** The nodes that have bootstrapped a cluster: they have joined without the reply of a member. */
  readonly founders: string[] = []

  constructor(seed = 1, latencyMs = 1) {
    super(({ gossip }) => gossip, {
      createsAppFirst: true,
      seed,
      link: { latencyMs },
      watch: ({ address }, input, effects) => {
        const isFromMember = input.kind === 'message' && !(input.message.type === 'reply' && input.message.isJoining)
        if (!isFromMember && effects.some(({ kind }) => kind === 'joined')) this.founders.push(address.host)
      },
    })
  }

  get listedHosts(): string[] {
    const { entries } = JSON.parse(this.database.rowOf(seedsType, 'simulation')!.state!) as { entries: SeedEntry[] }
    return entries.map(({ address }) => address.replace(':7000', ''))
  }

  override start(host: string, options: Partial<GossipOptions> = {}): Gossip {
    const { cluster } = this
    // The store keeps the clock of this process, even after another one has started on its host.
    let time: ReturnType<SimulatedCluster['time']> | undefined
    const timeOfProcess = () => {
      time ??= cluster.time(host)
      return time
    }
    const seeds = storeSeeds(this.database.storeFor(host, timeOfProcess))
    const clockOffsetMs = Math.floor(cluster.random() * 7_200_000)
    return super.start(host, options, { machine: `machine-${host}`, clockOffsetMs, options: { seeds, ...options } })
  }

  /** Rejects unless all are ready in time. */
  async joinAll(hosts: readonly string[], withinMs = 3000): Promise<void> {
    await this.cluster.settle(Promise.all(hosts.map((host) => this.start(host).ready())), withinMs)
  }

  /** Starts the nodes, and gives them the time to list themselves. */
  async form(hosts: readonly string[]): Promise<this> {
    await this.joinAll(hosts)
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
}
