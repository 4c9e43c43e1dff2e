import { setImmediate as nextTurn } from 'node:timers/promises'
import { SimulatedCluster } from '../../src/tools/testing/simulated-cluster.js'
import { markdown, median, medianAndMax, paragraphs, progress, type Run, whole } from '../lib/report.js'

const keys = Array.from({ length: 500 }, (_, i) => `key-${i}`)
const stepMs = 20
const quietMs = 12_000

/** How long after an event some key still had no live owner (`noneMs`), or more than one (`twoMs`). */
interface Disagreement {
  readonly noneMs: number
  readonly twoMs: number
  /** The number of keys that ended up with a different owner. */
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

/** Returns, for each key, the live nodes that think they own it. */
const ownersOf = (cluster: SimulatedCluster): string[][] => {
  const nodes = cluster.names.map((name) => cluster.gossip(name))
  return keys.map((key) => nodes.filter((node) => node.owner(key) === node.name).map(({ name }) => name))
}

/**
 * Summarizes all the state that determines ownership. Comparing summaries is much cheaper than asking every node about
 * every key.
 */
const viewsOf = (cluster: SimulatedCluster): string =>
  cluster.names
    .map((name) => cluster.gossip(name))
    .map(({ status, peers }) => status + [...peers.values()].map((peer) => peer.name + peer.status).join())
    .join()

const measure = (size: number, seed: number, disturb: Disturb): Disagreement => {
  const cluster = new SimulatedCluster({ seed, link: { latencyMs: 1 } })
  const names = Array.from({ length: size }, (_, i) => `node-${i}`)
  cluster.startMany(names)
  cluster.advanceBy(30_000)
  const before = ownersOf(cluster)
  disturb(cluster, names)
  const startMs = cluster.scheduler.now()
  let noneMs = 0
  let twoMs = 0
  let views = ''
  let owners = before
  // Keep going until there has been no disagreement for `quietMs`, because detecting a failure can take seconds.
  for (let afterMs = 0; afterMs < Math.max(noneMs, twoMs) + quietMs;) {
    cluster.advanceBy(stepMs)
    afterMs = cluster.scheduler.now() - startMs
    if (viewsOf(cluster) !== views) {
      views = viewsOf(cluster)
      owners = ownersOf(cluster)
    }
    if (owners.some(({ length }) => length === 0)) noneMs = afterMs
    if (owners.some(({ length }) => length > 1)) twoMs = afterMs
  }
  const moved = owners.filter(([owner], i) => owner !== before[i]![0]).length
  return { noneMs, twoMs, moved }
}

const show = (timesMs: readonly number[]): string => (Math.max(...timesMs) === 0 ? 'never' : medianAndMax(timesMs))

export const run: Run = async ({ quick, runs }) => {
  const seeds = 5 * runs
  const rows: string[][] = []
  for (const size of quick ? [3] : [3, 30]) {
    progress(`${size} nodes`)
    for (const [title, disturb] of Object.entries(events)) {
      const found = Array.from({ length: seeds }, (_, i) => measure(size, i + 1, disturb))
      const of = (figure: keyof Disagreement): number[] => found.map((one) => one[figure])
      const moved = `${whole((100 * median(of('moved'))) / keys.length)} %`
      rows.push([whole(size), title, moved, show(of('noneMs')), show(of('twoMs'))])
      await nextTurn() // yield so that Ctrl-C works
    }
  }
  return paragraphs(
    markdown(['nodes', 'event', 'keys that move', 'a key has no live owner', 'a key has two owners'], rows),
    `The simulation uses default options, ${keys.length} keys and 1 ms of latency. The times are medians of ${seeds} runs, ` +
      `sampled every ${stepMs} ms, with the maximum in parentheses.`,
  )
}
