import { type ContactWatch, type createGossip, type Gossip, watchContact } from '../../../../src/gossip/index.js'
import { seededRandom, SimulatedCluster, type SimulatedClusterOptions } from '../../../../src/tools/testing/index.js'
import { NodeTime } from '../../../../src/tools/testing/node-time.js'
import { Dice } from '../simulation/dice.js'

export interface Member {
  readonly host: string
  readonly gossip: Gossip
  readonly time: NodeTime
  readonly crash: () => void
}

export interface Watcher extends Member {
  readonly contact: ContactWatch
  /** What `isInContact$` has emitted, and when. */
  readonly emitted: { readonly ms: number; readonly isInContact: boolean }[]
  /** When sampling last found the getter true. */
  lastTrueMs: number
  /** Whether the getter or the stream has been false after it was true. */
  hasAlarmed: boolean
}

export const sampleMs = 20

/** A simulated cluster that records what its watchers read, and when each member was first reported as failed. */
export class World {
  readonly dice: Dice
  readonly cluster: SimulatedCluster
  members: Member[] = []
  watchers: Watcher[] = []
  readonly failedMs = new Map<string, number>()
  /** Runs before each sample. */
  readonly chores: (() => void)[] = []
  #started = 0

  /** @param createOld Creates nodes of an older release, which then make up about half of the cluster. */
  constructor(
    seed: number,
    private readonly options: SimulatedClusterOptions['options'] = {},
    private readonly createOld?: typeof createGossip,
  ) {
    this.dice = new Dice(seededRandom(seed))
    const link = { latencyMs: this.dice.magnitude(1, 30), jitterMs: this.dice.between(0, 5) }
    this.cluster = new SimulatedCluster({ seed, link, options })
  }

  get nowMs(): number {
    return this.cluster.scheduler.now()
  }

  async start(neighbors: readonly Member[] = this.members, isCurrent = false): Promise<Member> {
    // The random letter makes any member the first by name.
    const host = `${this.dice.one(['a', 'b', 'c', 'd', 'e'])}${this.#started++}`
    const seeds = neighbors.slice(-3).map(({ gossip }) => gossip.name)
    const member =
      this.createOld !== undefined && !isCurrent && this.#started % 2 === 0
        ? await this.#startOld(this.createOld, host, seeds)
        : this.#startCurrent(host, seeds)
    member.gossip.diagnostics$.subscribe()
    member.gossip.failures$.subscribe(({ peer }) => this.failedMs.set(peer, this.failedMs.get(peer) ?? this.nowMs))
    this.members.push(member)
    return member
  }

  canWatch({ host }: Member): boolean {
    return this.cluster.names.includes(host)
  }

  /** Starts watching on those of the members that can, unless they already do. */
  watch(members: readonly Member[]): void {
    for (const member of members) {
      if (!this.canWatch(member) || this.watchers.some(({ host }) => host === member.host)) continue
      const contact = watchContact(member.gossip)
      const watcher: Watcher = { ...member, contact, emitted: [], lastTrueMs: -Infinity, hasAlarmed: false }
      contact.isInContact$.subscribe((isInContact) => {
        watcher.hasAlarmed ||= !isInContact && watcher.emitted.length > 0
        watcher.emitted.push({ ms: this.nowMs, isInContact })
      })
      this.watchers.push(watcher)
    }
  }

  /** Stops following a member that's about to exit. */
  drop({ host }: Member): void {
    this.members = this.members.filter((member) => member.host !== host)
    this.watchers = this.watchers.filter((watcher) => watcher.host !== host)
  }

  /** Every member renews a lease five times a second, and subscribes to everyone's. */
  addLoad(): void {
    for (const { gossip } of this.members) gossip.values$('lease').subscribe()
    this.chores.push(() => {
      // Fewer renewals in a large cluster, where each one costs more to simulate.
      const chance = (sampleMs / 200) * Math.min(1, 8 / this.members.length)
      for (const { gossip, time } of this.members)
        if (!time.paused && this.dice.chance(chance)) gossip.set('lease', this.nowMs, { ttlMs: 3000 })
    })
  }

  /** Blocks each member's event loop for up to `mostMs`, about once a second. */
  addStalls(mostMs: number): void {
    this.chores.push(() => {
      for (const { time } of this.members) {
        if (time.paused || !this.dice.chance(sampleMs / 1000)) continue
        time.pause()
        this.cluster.scheduler.schedule(() => time.resume(), this.dice.between(sampleMs, mostMs))
      }
    })
  }

  /** Advances time, reading every getter along the way. */
  run(forMs: number, isDone = (): boolean => false): void {
    for (const endMs = this.nowMs + forMs; this.nowMs < endMs && !isDone();) {
      for (const chore of this.chores) chore()
      for (const watcher of this.watchers) {
        if (watcher.contact.isInContact) watcher.lastTrueMs = this.nowMs
        else watcher.hasAlarmed ||= watcher.lastTrueMs > -Infinity
      }
      this.cluster.advanceBy(sampleMs)
    }
  }

  #startCurrent(host: string, seeds: readonly string[]): Member {
    const gossip = this.cluster.start(host, { seeds })
    return { host, gossip, time: this.cluster.time(host), crash: () => this.cluster.crash(host) }
  }

  async #startOld(create: typeof createGossip, host: string, seeds: readonly string[]): Promise<Member> {
    const time = new NodeTime(this.cluster.scheduler)
    const transport = this.cluster.network.transport(time)
    const environment = { transport, scheduler: time, clock: time.clock, random: this.cluster.random }
    const gossip = create({ ...this.options, cluster: 'simulation', host, port: 7000, seeds }, environment)
    await this.cluster.settle(gossip.start())
    const crash = (): void => {
      transport.crash()
      void gossip.stop()
    }
    return { host, gossip, time, crash }
  }
}
