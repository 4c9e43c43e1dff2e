import { map, Subscription, timer } from 'rxjs'
import type { Tuning } from '../../../../src/gossip/index.js'
import { SimulatedCluster } from '../../../../src/tools/testing/simulated-cluster.js'
import { hosts } from '../support.js'

interface Load {
  readonly nodes?: number
  /** How many of the nodes write. */
  readonly writers?: number
  /** The number of keys per writer. Every key is set once a second. */
  readonly keys?: number
  readonly ttlMs?: number | undefined
  readonly tuning?: Tuning
}

/**
 * Creates a cluster whose nodes have been publishing values for 3 s. Each value is the time at which it was written.
 * The default load is high enough to trigger batching.
 */
export const publishing = ({ nodes = 6, writers = nodes, keys = 5, ttlMs, tuning }: Load = {}) => {
  const cluster = new SimulatedCluster({ options: { tuning } })
  const names = hosts(nodes)
  for (const name of names) cluster.start(name, { seeds: ['n0'], options: { name } })
  // Each node writes when it becomes ready, which would count toward the load.
  cluster.advanceBy(5000)

  const load = new Subscription()
  for (const name of names.slice(0, writers)) {
    const phaseMs = (1000 / keys) * cluster.random()
    for (let i = 0; i < keys; i++) {
      const times$ = timer(Math.floor(phaseMs + (1000 * i) / keys), 1000, cluster.time(name)).pipe(
        map(() => cluster.now()),
      )
      load.add(times$.subscribe(cluster.gossip(name).sink(`load:${i}`, ttlMs === undefined ? undefined : { ttlMs })))
    }
  }

  /** Maps each writer to the collector that it last submitted rewrites to. */
  const collectors = new Map<string, string>()
  cluster.network.tap((message, from, to) => {
    if (message.type === 'rumor' && message.via === to.host) collectors.set(from.host, to.host)
  })
  cluster.advanceBy(3000)

  /**
   * Advances time, and returns the delays, updates and expiries seen among the given nodes, plus the message rate per
   * node.
   */
  const observe = (forMs: number, among = names) => {
    const seen = { maxDelayMs: 0, updates: 0, expiries: 0 }
    const subscriptions = among.map((name) =>
      cluster.gossip(name).updates$.subscribe((update) => {
        if (!among.includes(update.peer)) return
        if (update.kind === 'expired') seen.expiries += 1
        if (update.kind !== 'set' || update.isInitial === true) return
        seen.updates += 1
        seen.maxDelayMs = Math.max(seen.maxDelayMs, cluster.now() - (update.value as number))
      }),
    )
    const messagesBefore = cluster.network.traffic.messages
    cluster.advanceBy(forMs)
    for (const subscription of subscriptions) subscription.unsubscribe()
    expect(seen.updates).toBeGreaterThan(0)
    return { ...seen, messagesPerSecond: (cluster.network.traffic.messages - messagesBefore) / nodes / (forMs / 1000) }
  }

  return { cluster, names, load, collectors, observe }
}
