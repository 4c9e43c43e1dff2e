import type { Namespace } from '../index.js'

/**
 * The version for the next write of a row. Compare-and-set is only safe if a version never stands for two different contents.
 *
 * It is at least the wall clock in microseconds, so a version does not come again after a row was purged, or after a failover has dropped
 * a write that a process has already read. The random step makes that unlikely even if a clock is wrong.
 */
export const versionAfter = (version: number, { clock, random }: Pick<Namespace, 'clock' | 'random'>): number =>
  Math.max(version + 1, Math.floor(clock().wallMs) * 1000) + Math.floor(random() * 1000)
