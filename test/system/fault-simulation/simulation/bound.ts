import type { Settings } from '../../../../src/gossip/core/state/settings.js'
import { maxDirectPeers } from '../../../../src/gossip/core/replication/rumors.js'
import { configOn } from './mixed.js'
import { hostsOf, type FaultSimulation } from './simulation.js'

/** The promise of docs/guides/guarantees.md: with default options, a cluster converges within this time after its last fault. */
export const defaultBoundMs = 25_000

/** The bound for other options. With tight limits on the state and a fan-out of 1, simulation 36 needs far longer than the default. */
const tunedBoundMs = 60_000

/** With the short names of these simulations, the digest in a message of this size lists about three peers. */
const tinyMessageBytes = 1024

const hasTinyDigests = (simulation: FaultSimulation): boolean =>
  simulation.nodes.length > maxDirectPeers &&
  hostsOf(simulation).every((host) => configOn(simulation, host).settings.maxMessageBytes <= tinyMessageBytes)

/**
 * Without rumors and with tiny digests, two nodes hardly learn of each other until a round of one reaches the other. The schedule of
 * simulation 208210038 then needs 150 to 280 s, in twelve runs with different random choices.
 */
const slowDiscoveryMs = 500_000

/** Whether a node's grace time is so short that it must also forget the stopped peers in order to converge. */
export const mustForget = ({ failedGraceMs }: Pick<Settings, 'failedGraceMs'>): boolean => failedGraceMs <= tunedBoundMs

/**
 * The time in which a simulation must converge. Options that tell a node to wait extend the bound for other options:
 *
 * - The protocol counts time in rounds and heartbeats, so intervals above 1 s multiply the bound.
 * - Forgetting a stopped peer takes `failedGraceMs` more.
 * - Exponential phi reaches `suspectPhi` only after a silence of `suspectPhi` x ln 10 intervals.
 * - A large cluster with tiny digests and without rumors takes `slowDiscoveryMs` more.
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

/**
 * How much longer than the values a gc version may take. Only digests spread it, and no application sees it. If they list a tenth of a
 * large cluster, it gets three times the bound in all: simulation 43000188 needs 178 s.
 */
export const collectionDelayMs = (simulation: FaultSimulation): number =>
  hasTinyDigests(simulation) ? 2 * convergenceBoundMs(simulation) : 0
