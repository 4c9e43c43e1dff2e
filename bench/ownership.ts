import { SimulatedCluster } from '../src/testing/simulated-cluster.js'
import { markdown, seconds, whole } from './show.js'
import { median } from './stats.js'

const keys = Array.from({ length: 500 }, (_, i) => `key-${i}`)
const stepMs = 20
const quietMs = 12_000

/** For how long some keys had no live node as their owner, and for how long some had two, in ms. */
interface Disagreement {
  readonly noneMs: number
  readonly twoMs: number
  /** Keys with another owner afterwards. */
  readonly moved: number
}

type Disturb = (cluster: SimulatedCluster, names: readonly string[]) => void

const events: Readonly<Record<string, Disturb>> = {
  'a node joins': (cluster) => void cluster.start('newcomer'),
  'a node leaves': (cluster, names) => cluster.leave(names[1]!),
  'a node crashes': (cluster, names) => cluster.crash(names[1]!),
  'a machine vanishes': (cluster, names) => {
    cluster.network.partition([names[1]!])
    cluster.crash(names[1]!)
  },
  'a partition heals': (cluster, names) => {
    cluster.network.partition(names.slice(0, names.length / 2), names.slice(names.length / 2))
    cluster.advanceBy(60_000)
    cluster.network.heal()
  },
}

/** The owners of all keys: for each key the live nodes that consider themselves its owner. */
const ownersOf = (cluster: SimulatedCluster): string[][] => {
  const nodes = cluster.names.map((name) => cluster.gossip(name))
  return keys.map((key) => nodes.filter((node) => node.owner(key) === node.name).map(({ name }) => name))
}

/** Everything that decides about owners. Comparing it is much cheaper than asking each node about each key. */
const viewsOf = (cluster: SimulatedCluster): string =>
  cluster.names
    .map((name) => cluster.gossip(name))
    .map(({ status, peers }) => status.kind + [...peers.values()].map((peer) => peer.name + peer.status).join())
    .join()

const measure = (size: number, seed: number, disturb: Disturb): Disagreement => {
  const cluster = new SimulatedCluster({ seed, link: { latencyMs: 1 } })
  const names = Array.from({ length: size }, (_, i) => `node-${i}`)
  cluster.startMany(names)
  cluster.advanceBy(30_000)
  const before = ownersOf(cluster)
  disturb(cluster, names)
  const startMs = cluster.scheduler.now()
  let [noneMs, twoMs] = [0, 0]
  let [views, owners] = ['', before]
  // Stop after `quietMs` without disagreement, because detecting a failure can take seconds.
  for (let afterMs = 0; afterMs < Math.max(noneMs, twoMs) + quietMs;) {
    cluster.advanceBy(stepMs)
    afterMs = cluster.scheduler.now() - startMs
    if (viewsOf(cluster) !== views) [views, owners] = [viewsOf(cluster), ownersOf(cluster)]
    if (owners.some(({ length }) => length === 0)) noneMs = afterMs
    if (owners.some(({ length }) => length > 1)) twoMs = afterMs
  }
  const moved = owners.filter(([owner], i) => owner !== before[i]![0]).length
  return { noneMs, twoMs, moved }
}

/** How long nodes disagree about owners after each event, in virtual time: medians, and the longest in brackets. */
export const ownershipTable = (sizes: readonly number[], runs: number): string => {
  const show = (times: readonly number[]): string =>
    Math.max(...times) === 0 ? 'never' : `${seconds(median(times))} (${seconds(Math.max(...times))})`
  const rows = sizes.flatMap((size) =>
    Object.entries(events).map(([title, disturb]) => {
      const found = Array.from({ length: runs }, (_, run) => measure(size, run + 1, disturb))
      const moved = (100 * median(found.map((one) => one.moved))) / keys.length
      return [
        whole(size),
        title,
        `${whole(moved)} %`,
        show(found.map((one) => one.noneMs)),
        show(found.map((one) => one.twoMs)),
      ]
    }),
  )
  return markdown(['nodes', 'event', 'keys that move', 'a key has no live owner', 'a key has two owners'], rows)
}
