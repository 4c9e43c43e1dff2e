import { seededRandom } from '../../../../src/lib/random.js'
import { SimulatedCluster } from '../../../../src/tools/testing/simulated-cluster.js'
import { Dice } from '../simulation/dice.js'

/** Long enough after the last status change for every node to rest and to have dialled its neighbors. */
export const restingMs = 30_000

/** A cluster whose nodes may each renew a lease. It records every failure and expiry that a node reports. */
export class World {
  readonly dice: Dice
  readonly cluster: SimulatedCluster
  readonly hosts: string[] = []
  /** The hosts that a fault has struck. They stop renewing their leases. */
  readonly victims = new Set<string>()
  /** The hosts that some node has reported as failed, or whose lease it has expired. */
  readonly lost = new Set<string>()
  hasLeases = false
  #renewals = 0

  constructor(seed: number, sizes: readonly number[]) {
    this.dice = new Dice(seededRandom(seed))
    this.cluster = new SimulatedCluster({ seed, link: { latencyMs: 1, jitterMs: 1 } })
    for (let size = this.dice.one(sizes); size > 0; size--) this.add()
    this.cluster.runUntilSettled()
  }

  add(): void {
    const host = `n${this.hosts.length}`
    const gossip = this.cluster.start(host, { seeds: ['n0'], machine: host })
    const note = ({ peer }: { peer: string }): void => {
      if (!this.victims.has(host)) this.lost.add(peer.replace(/:\d+$/, ''))
    }
    gossip.failures$.subscribe(note)
    gossip.updates$.subscribe((update) => update.kind === 'expired' && note(update))
    this.hosts.push(host)
    this.cluster.advanceBy(this.dice.between(0, 300))
  }

  /** Runs for `ms` or until `isDone`, which is called every 250 ms. */
  run(ms: number, isDone = (): boolean => false): void {
    for (let elapsedMs = 0; elapsedMs < ms && !isDone(); elapsedMs += 250) {
      const turn = this.#renewals++ % 4
      const writers = this.hosts.filter((host, i) => this.hasLeases && i % 4 === turn && !this.victims.has(host))
      for (const host of writers) this.cluster.gossip(host).set('lease', 'held', { ttlMs: 3000 })
      this.cluster.advanceBy(250)
    }
  }

  /** Whether all the watchers consider all these hosts failed. */
  reports(watchers: readonly string[], failed: readonly string[]): boolean {
    return watchers.every((watcher) =>
      failed.every((host) => this.cluster.gossip(watcher).peers.get(`${host}:7000`)?.status === 'failed'),
    )
  }

  /** Returns a growing list of the exchanges that rounds start with live peers and seeds from now on. */
  watchExchanges(): { readonly from: string; readonly to: string; readonly atMs: number }[] {
    const exchanges: ReturnType<World['watchExchanges']> = []
    for (const from of this.hosts.filter((host) => !this.victims.has(host)))
      this.cluster.gossip(from).rounds$.subscribe(({ contacts }) => {
        for (const { reason, address } of contacts)
          if (reason !== 'failed') exchanges.push({ from, to: address.host, atMs: this.cluster.now() })
      })
    return exchanges
  }
}
