import { watchedBeats } from '../../../src/core/membership/identity.js'
import { contactsPerReplacement } from '../../../src/core/tuning.js'
import type { Settings } from '../../../src/core/settings.js'

/** The bound may be exceeded by chance in one of this many runs. */
const oneIn = 1e9

/** The number of tries after which an event of this probability is missed only once in `oneIn`. */
const triesUntilSure = (probability: number): number => Math.ceil(Math.log(oneIn) / -Math.log1p(-probability))

/** The longest time in which rounds alone spread a change to all nodes of a cluster without faults. */
export const spreadBoundMs = (
  { roundIntervalMs, partners }: Pick<Settings, 'roundIntervalMs' | 'partners'>,
  nodes: number,
): number => {
  // in a larger cluster, the peer may first have to enter the active view
  const rounds = partners === 0 || nodes - 1 <= 2 * partners ? nodes : contactsPerReplacement * nodes
  return (triesUntilSure(1 / rounds) + (Math.log2(nodes) + 1) * rounds) * roundIntervalMs
}

/**
 * The time to resolve a name conflict. The later run must become known, and is then watched for 12 heartbeats. The
 * other process may have to do the same.
 */
export const identityMs = (settings: Settings, nodes: number): number =>
  2 * (spreadBoundMs(settings, nodes) + (watchedBeats + 1) * settings.heartbeatIntervalMs)

/**
 * The time within which a cluster must converge after any storm, if a seed runs. It is the sum of these parts:
 *
 * - **Waiting writes.** At most one waits for each key, and a node publishes at least `minWritesPerSecond`.
 * - **Tombstones.** Values expire within `longestTtlMs`. Their tombstones are collected `tombstoneGraceMs` and a heartbeat later.
 * - **Name conflicts.** See `identityMs`. The process that stops must then be detected and forgotten.
 * - **Detection.** An allowance for the silence after which phi is high: 3.8 x `maxIntervalMs` with the normal distribution, and
 *   `suspectPhi` x ln 10 x `maxIntervalMs` with the exponential one. Probes and the suspicion timeout have no term of their own.
 * - **Forgetting.** A failed peer is forgotten after `failedGraceMs` and a heartbeat. This frees its place among `maxPeers`.
 * - **Finding each other.** At worst every node is alone. After the seed backoff, each round reaches the running seed with a
 *   probability of about 1 / nodes.
 * - **Spread.** In each round, two given nodes meet with a probability of at least 1 / nodes. An active view divides this by
 *   `contactsPerReplacement`. A change reaches all nodes after log2(nodes) such meetings in a row.
 * - **Message size.** Each exchange carries at least one entry, and a resync may restart once: 2 x `longestMap` exchanges.
 *
 * Nodes with far-future generations are restarted when the faults end. State beyond `maxStateBytes` need not converge (`unsettled`).
 */
export const convergenceBoundMs = (
  settings: Settings,
  { nodes, longestTtlMs, longestMap }: { nodes: number; longestTtlMs: number; longestMap: number },
): number => {
  const { maxIntervalMs, phi, suspectPhi, evaluationIntervalMs, failedGraceMs, seedBackoffCapMs } = settings
  const { roundIntervalMs, tombstoneGraceMs, heartbeatIntervalMs, minWritesPerSecond } = settings
  const tail = phi.distribution === 'normal' ? 3.8 : suspectPhi * Math.LN10
  const detection = tail * maxIntervalMs + phi.acceptablePauseMs + evaluationIntervalMs
  const finding = seedBackoffCapMs + triesUntilSure(1 / nodes) * roundIntervalMs
  const tombstones = longestTtlMs + tombstoneGraceMs + heartbeatIntervalMs
  const waiting = (longestMap / minWritesPerSecond) * 1000
  const room = 2 * longestMap * roundIntervalMs
  const gone = identityMs(settings, nodes) + detection + failedGraceMs + heartbeatIntervalMs
  return waiting + tombstones + gone + finding + spreadBoundMs(settings, nodes) + room
}
