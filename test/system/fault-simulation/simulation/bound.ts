import type { Settings } from '../../../../src/gossip/core/state/settings.js'
import { messageBudget } from '../../../../src/gossip/core/state/messages/sizes.js'
import { stableDigestBytes } from '../../../../src/gossip/core/state/tuning.js'
import { jsonSizes } from '../../../../src/gossip/network/wire/peer-state.js'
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

/** The accepted chance that a correct cluster misses a derived bound, just because of its random choices. */
const risk = 1e-6

/** On average, a node replaces one of its gossip partners after this many contacts. */
const contactsPerReplacement = 32

/** A node with one of the longest names in these simulations, and the size of its row in a digest. */
const sample = { name: 'n39:7000', address: { host: 'n39', port: 7000 }, generation: Date.UTC(2030) }
const rowBytes = jsonSizes.row({
  ...sample,
  heartbeat: 999,
  maxVersion: 999,
  gcVersion: 999,
  status: 'alive',
  ageMs: 0,
})

/**
 * Returns how many times its average wait the slowest pair of nodes may need. A random event takes over `k` times its
 * average wait with a probability of e^-k, and there are fewer than `nodes`² pairs.
 */
const waitsOfSlowestPair = (nodes: number): number => Math.log(nodes ** 2 / risk)

/**
 * Returns how many rounds it takes until every node has exchanged a digest row about every other, or 0 if a digest
 * lists them all. Nothing else repairs a missed rumor, so two restarted nodes can be strangers for that long.
 *
 * About half of a partial digest lists peers in turn or at random, so a given peer appears once in `nodes / rows`
 * digests. With 1,024-byte messages, that half is a single row.
 */
const listingRounds = (settings: Settings, nodes: number, maxBytes = Infinity): number => {
  const capacity = Math.min(maxBytes, messageBudget(settings, jsonSizes, sample).digestBytes) / rowBytes
  const rows = Math.max(1, Math.floor(capacity / 2))
  return capacity >= nodes ? 0 : (nodes / rows / settings.fanout) * waitsOfSlowestPair(nodes)
}

/** Returns how many rounds it takes until every node has had every other as a gossip partner. */
const rotationRounds = ({ fanout }: Settings, nodes: number): number =>
  (contactsPerReplacement / fanout) * (nodes + waitsOfSlowestPair(nodes))

/** Returns the highest result for any host's settings. */
const highest = (simulation: FaultSimulation, of: (settings: Settings, nodes: number) => number): number => {
  const hosts = hostsOf(simulation)
  return Math.ceil(Math.max(...hosts.map((host) => of(configOn(simulation, host).settings, hosts.length))))
}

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
 * - Digests that can't list every node need `listingRounds`, on top of the default bound.
 */
export const convergenceBoundMs = (simulation: FaultSimulation): number => {
  if (Object.keys({ ...simulation.options, ...simulation.own }).length === 0) return defaultBoundMs
  const slowdown = highest(simulation, (each) => Math.max(1000, each.roundIntervalMs, each.heartbeatIntervalMs)) / 1000
  const forgettingMs = highest(simulation, (settings) => (mustForget(settings) ? settings.failedGraceMs : 0))
  const silenceMs = highest(simulation, ({ phi, suspectPhi, maxIntervalMs }) =>
    phi.distribution === 'exponential' ? suspectPhi * Math.LN10 * maxIntervalMs : 0,
  )
  const listingMs = 1000 * highest(simulation, listingRounds)
  return slowdown * Math.max(tunedBoundMs, defaultBoundMs + listingMs) + forgettingMs + silenceMs
}

/**
 * Returns the time within which even a gc version that is allowed to lag must converge. It only spreads through the
 * small digests of a cluster at rest. If the other nodes have no room for its writer, it also has to wait until the
 * writer and the reader are gossip partners.
 */
export const collectionBoundMs = (simulation: FaultSimulation): number => {
  const rounds = highest(
    simulation,
    (settings, nodes) => listingRounds(settings, nodes, stableDigestBytes) + rotationRounds(settings, nodes),
  )
  return convergenceBoundMs(simulation) + rounds * highest(simulation, ({ roundIntervalMs }) => roundIntervalMs)
}
