import type { Settings } from '../../../../src/gossip/core/state/settings.js'
import { maxDirectPeers } from '../../../../src/gossip/core/replication/rumors.js'
import { configOn } from './mixed.js'
import { hostsOf, type FaultSimulation } from './simulation.js'

/**
 * How soon a cluster with default options must converge after its last fault, as promised in docs/guides/guarantees.md.
 */
export const defaultBoundMs = 25_000

/**
 * The convergence bound for non-default options. With tight state limits and a fan-out of 1, simulation 36 takes far
 * longer than the default bound.
 */
const tunedBoundMs = 60_000

/**
 * The message size at which digests count as tiny. With the short names in these simulations, such a digest lists about
 * three peers.
 */
const tinyMessageBytes = 1024

const hasTinyDigests = (simulation: FaultSimulation): boolean =>
  simulation.nodes.length > maxDirectPeers &&
  hostsOf(simulation).every((host) => configOn(simulation, host).settings.maxMessageBytes <= tinyMessageBytes)

/**
 * Extra time for clusters with tiny digests and no rumors, where two nodes rarely learn of each other until one picks
 * the other for a round. Simulation 208210038's schedule took 150 to 280 s across twelve runs with different random
 * choices.
 */
const slowDiscoveryMs = 500_000

/**
 * Returns whether a node's grace period is short enough that it must also forget stopped peers to count as converged.
 */
export const mustForget = ({ failedGraceMs }: Pick<Settings, 'failedGraceMs'>): boolean => failedGraceMs <= tunedBoundMs

/**
 * Returns the time within which a simulation must converge. Options that make a node wait extend `tunedBoundMs`:
 *
 * - The protocol measures time in rounds and heartbeats, so intervals above 1 s multiply the bound.
 * - Forgetting a stopped peer adds `failedGraceMs`.
 * - Exponential phi only reaches `suspectPhi` after `suspectPhi` x ln 10 intervals of silence.
 * - A large cluster with tiny digests and no rumors gets an extra `slowDiscoveryMs`.
 */
export const convergenceBoundMs = (simulation: FaultSimulation): number => {
  if (Object.keys({ ...simulation.options, ...simulation.own }).length === 0) return defaultBoundMs
  const nodes = hostsOf(simulation).map((host) => configOn(simulation, host).settings)
  const max = (of: (settings: Settings) => number): number => Math.max(...nodes.map(of))
  const slowdown = max(
    ({ roundIntervalMs, heartbeatIntervalMs }) => Math.max(1000, roundIntervalMs, heartbeatIntervalMs) / 1000,
  )
  const forgettingMs = max((settings) => (mustForget(settings) ? settings.failedGraceMs : 0))
  const silenceMs = max(({ phi, suspectPhi, maxIntervalMs }) =>
    phi.distribution === 'exponential' ? Math.round(suspectPhi * Math.LN10 * maxIntervalMs) : 0,
  )
  const hasRumors = nodes.some(({ rumorFanout }) => rumorFanout > 0)
  const discoveryMs = hasTinyDigests(simulation) && !hasRumors ? slowDiscoveryMs : 0
  return slowdown * tunedBoundMs + forgettingMs + silenceMs + discoveryMs
}

/** Returns the time within which even a gc version that is allowed to lag must converge. */
export const collectionBoundMs = (simulation: FaultSimulation): number => 3 * convergenceBoundMs(simulation)

/**
 * Returns how much longer a gc version may take to converge than the values. It only spreads through digests, and
 * applications never see it. If digests list only a tenth of a large cluster, it gets three times the bound in total
 * (simulation 43000188 needs 178 s).
 */
export const collectionDelayMs = (simulation: FaultSimulation): number =>
  hasTinyDigests(simulation) ? collectionBoundMs(simulation) - convergenceBoundMs(simulation) : 0
