import type { Settings } from '../../../src/core/state/settings.js'

/** The promise of docs/guides/guarantees.md: with default options, a cluster converges within this time after its last fault. */
export const defaultBoundMs = 25_000

/** Whether a node's grace time is so short that it must also forget the stopped peers in order to converge. */
export const mustForget = ({ failedGraceMs }: Pick<Settings, 'failedGraceMs'>): boolean =>
  failedGraceMs <= defaultBoundMs

/**
 * The time in which nodes with these settings must converge. Only options that tell a node to wait extend the default:
 *
 * - The protocol counts time in rounds and heartbeats, so intervals above 1 s multiply the bound.
 * - Forgetting a stopped peer takes `failedGraceMs` more.
 * - Exponential phi reaches `suspectPhi` only after a silence of `suspectPhi` x ln 10 intervals.
 *
 * Small messages, low limits and the number of nodes do not extend it.
 */
export const convergenceBoundMs = (nodes: readonly Settings[]): number => {
  const max = (of: (settings: Settings) => number): number => Math.max(...nodes.map(of))
  const slowdown = max(
    ({ roundIntervalMs, heartbeatIntervalMs }) => Math.max(1000, roundIntervalMs, heartbeatIntervalMs) / 1000,
  )
  const forgettingMs = max((settings) => (mustForget(settings) ? settings.failedGraceMs : 0))
  const silenceMs = max(({ phi, suspectPhi, maxIntervalMs }) =>
    phi.distribution === 'exponential' ? Math.round(suspectPhi * Math.LN10 * maxIntervalMs) : 0,
  )
  return slowdown * defaultBoundMs + forgettingMs + silenceMs
}
