import { type SimulatedCluster, simulatedPort } from '../../testing/simulated-cluster.js'
import { type Measures, type Sample, stepMs } from './measures.js'
import type { SimulationSetup } from './setup.js'
import type { Watcher } from './watcher.js'

type SplitMeasures = Pick<Measures, 'splitHalfMs' | 'splitAllMs' | 'healHalfMs' | 'healAllMs'>

/** False failures are counted for this long after a split has healed. */
const aftermathMs = 30_000

/**
 * Splits the network in two for `splitMs`, then heals it. Measures how long the pairs across the split take to declare
 * each other failed, and to recover.
 */
export const splitAndHeal = (
  { splitMs, splitShare, withinMs }: Pick<SimulationSetup, 'splitMs' | 'splitShare' | 'withinMs'>,
  cluster: SimulatedCluster,
  watcher: Watcher,
): SplitMeasures => {
  if (splitMs === 0) return { splitHalfMs: [], splitAllMs: [], healHalfMs: [], healAllMs: [] }
  const { network, names, scheduler } = cluster
  const first = Math.max(1, Math.min(names.length - 1, Math.round(names.length * splitShare)))
  const sides = [names.slice(0, first), names.slice(first)] as const
  watcher.pairsAcross = pairsAcross(cluster, sides)
  const whole = watcher.pairsAcross

  const splitAtMs = scheduler.now()
  const split = new Milestones(() => scheduler.now() - splitAtMs)
  watcher.recordSplit(sides.map((names) => names.map(peerName)))
  network.partition(...sides)
  cluster.runUntil(() => split.record((whole - watcher.pairsAcross) / whole), splitMs, stepMs)
  scheduler.advanceTo(splitAtMs + splitMs)

  const apart = whole - watcher.pairsAcross
  const healedAtMs = scheduler.now()
  const healed = new Milestones(() => scheduler.now() - healedAtMs)
  watcher.recordHeal()
  network.heal()
  const together = (): boolean => healed.record(apart === 0 ? 1 : 1 - (whole - watcher.pairsAcross) / apart)
  cluster.runUntil(together, withinMs, stepMs)
  cluster.advanceBy(aftermathMs)
  return {
    splitHalfMs: [split.halfMs],
    splitAllMs: [split.allMs],
    healHalfMs: [healed.halfMs],
    healAllMs: [healed.allMs],
  }
}

const peerName = (name: string): string => `${name}:${simulatedPort}`

/** The pairs across the split in which one node sees the other as alive. */
const pairsAcross = (
  cluster: SimulatedCluster,
  [one, other]: readonly [readonly string[], readonly string[]],
): number => {
  const isAlive = (observer: string, peer: string): boolean =>
    cluster.node(observer).peers.get(peerName(peer))?.status === 'alive'
  let pairs = 0
  for (const a of one) for (const b of other) pairs += Number(isAlive(a, b)) + Number(isAlive(b, a))
  return pairs
}

/** Records when a share reaches one half, and one. */
class Milestones {
  halfMs: Sample
  allMs: Sample

  constructor(private readonly passedMs: () => number) {}

  /** Returns whether the share has reached one. */
  record(share: number): boolean {
    if (share >= 0.5) this.halfMs ??= this.passedMs()
    if (share >= 1) this.allMs ??= this.passedMs()
    return share >= 1
  }
}
