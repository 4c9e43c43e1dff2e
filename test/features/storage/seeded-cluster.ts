import type { Gossip, GossipOptions } from 'grapevine-rx'
import { storeSeeds } from 'grapevine-rx/storage'
import { differences, type SimulatedCluster } from 'grapevine-rx/testing'
import { type SeedEntry, seedsType } from '../../../src/features/storage/seed-row.js'
import { SimulatedDeployment } from '../../support/simulated-deployment.js'
import { SimulatedDatabase } from './simulated-database.js'

export const hostsOf = (prefix: string, count: number): string[] =>
  Array.from({ length: count }, (_, i) => `${prefix}${i}`)

/**
 * A cluster whose nodes discover each other only through the database. Each node runs on its own machine, with a clock
 * that's off by up to two hours.
 */
export class SeededCluster extends SimulatedDeployment<Gossip, Partial<GossipOptions>> {
  readonly database = new SimulatedDatabase(this.cluster.scheduler)
  /** The hosts that bootstrapped a cluster, meaning that they joined without hearing from an existing member. */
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
    // Cache the clock so that the store keeps using this process's clock after another process starts on the same host.
    let time: ReturnType<SimulatedCluster['time']> | undefined
    const timeOfProcess = () => {
      time ??= cluster.time(host)
      return time
    }
    const seeds = storeSeeds(this.database.storeFor(host, timeOfProcess))
    const clockOffsetMs = Math.floor(cluster.random() * 7_200_000)
    return super.start(host, options, { machine: `machine-${host}`, clockOffsetMs, options: { seeds, ...options } })
  }

  /** Starts the nodes, and rejects unless they're all ready within `withinMs`. */
  async joinAll(hosts: readonly string[], withinMs = 3000): Promise<void> {
    await this.cluster.settle(Promise.all(hosts.map((host) => this.start(host).ready())), withinMs)
  }

  /** Starts the nodes, and gives them time to add themselves to the seed list. */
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
