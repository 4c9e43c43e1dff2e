import { isFromFarFuture } from '../../../src/core/generation.js'
import type { Settings } from '../../../src/core/settings.js'
import { perfectLink } from '../../../src/testing/link.js'
import { simulationEpochMs } from '../../../src/testing/node-time.js'
import type { SimulatedCluster } from '../../../src/testing/simulated-cluster.js'
import type { FaultInjector } from './apply.js'
import { identityMs } from './bound.js'
import { seedsOf, type Storm } from './storm.js'

/** A finished storm and its cluster. */
export interface Run {
  readonly cluster: SimulatedCluster
  readonly injector: FaultInjector
  readonly storm: Storm
  /** The slowest settings of any node. */
  readonly settings: Settings
}

/**
 * Ends all faults, corrects the clocks, and restarts the nodes with far-future generations. The first seed runs
 * afterwards. Every node writes once more.
 *
 * Returns the names that must still be in the cluster after it has converged.
 */
export const calm = (run: Run): string[] => {
  const { cluster, injector, storm, settings } = run
  cluster.network.heal()
  cluster.network.setLinks(perfectLink)
  cluster.core.costMs = 0
  const [first = 'n0'] = seedsOf(storm)
  const killedSinceMs = cluster.scheduler.now() - cluster.core.mostLateMs - identityMs(settings, storm.nodes.length)
  for (const host of cluster.names) cluster.resume(host)
  cluster.advanceBy(cluster.core.lateMs)
  for (const host of cluster.names) injector.setClocksRight(host)
  restartFarAhead(run)
  injector.occupy(first)
  for (const node of cluster.names) injector.apply({ kind: 'write', node, keys: ['last'], bytes: 0 })
  const names = new Set(cluster.names.map((host) => cluster.node(host).own.name))
  return [...names].filter((name) => injector.killedMs(name) < killedSinceMs)
}

/**
 * Does what an operator would have to do. Returns whether anything was needed.
 *
 * It restarts nodes that took a far-future generation from the majority. It also starts a new seed if the only one has
 * stopped after a name conflict.
 */
export const help = (run: Run): boolean => restartFarAhead(run) > 0 || occupySeed(run)

/** If no seed runs, starts a newcomer on the first. Returns whether it did. */
const occupySeed = ({ cluster, injector, storm }: Run): boolean => {
  const seeds = seedsOf(storm)
  if (seeds.some((seed) => cluster.names.includes(seed))) return false
  const [first = 'n0'] = seeds
  injector.startNewcomer(first)
  return true
}

/** Restarts the nodes with far-future generations. Returns their number. */
const restartFarAhead = ({ cluster, injector }: Run): number => {
  const wallMs = simulationEpochMs + cluster.scheduler.now()
  const ahead = cluster.names.filter((host) => isFromFarFuture(cluster.node(host).own.generation, wallMs))
  for (const host of ahead) injector.start(host, 0)
  return ahead.length
}
