import type { Settings } from '../../../src/core/settings.js'

/** The promise of the README: with default options, a cluster converges within this time after its last fault. */
export const defaultBoundMs = 60_000

export const convergenceBoundMs = (all: readonly Settings[]): number =>
  defaultBoundMs * Math.max(1, ...all.map(({ heartbeatIntervalMs }) => heartbeatIntervalMs / 1000))
