import type { NodeInstant } from '../../../../src/lib/pure/clock.js'
import { isLeft } from 'fp-ts/lib/Either.js'
import { parseOptions } from '../../../../src/gossip/node/options/parse.js'
import type { Settings } from '../../../../src/gossip/core/state/settings.js'

/** The wall-clock time at which each test's monotonic clock reads 0. */
export const wallStartMs = 1_700_000_000_000

export const at = (monotonicMs: number): NodeInstant => ({
  monotonicMs,
  awakeMs: monotonicMs,
  wallMs: wallStartMs + monotonicMs,
})

/** Returns the generation of a process that started `ms` after `wallStartMs`. */
export const generationAt = (ms: number): number => (wallStartMs + ms) * 1024

const parsed = parseOptions({ cluster: 'test' }, { failedGraceMs: 60_000, tombstoneGraceMs: 10_000 })
if (isLeft(parsed)) throw new Error(parsed.left)

/** The default settings, but with shorter grace periods, a 500 ms evaluation interval, and rumors turned off. */
export const testSettings: Settings = { ...parsed.right.settings, evaluationIntervalMs: 500, rumorFanout: 0 }
