import type { Diagnostic as Reported } from '../core/state/events.js'

/** A problem that a node reports instead of throwing, with advice. */
export interface Diagnostic extends Reported {
  /**
   * - `error`: this node cannot do its work until somebody acts.
   * - `warning`: something is wrong, and the node works around it.
   * - `info`: expected now and then, for example during a restart.
   */
  readonly severity: 'info' | 'warning' | 'error'
}

/** All kinds that are in neither list are warnings. */
const errors: readonly Reported['kind'][] = [
  'refused-by-peer',
  'keys',
  'start-failed',
  'name-conflict',
  'messages-unavailable',
  'map-file',
  'entities-lost',
  'entities-conflict',
  'entities-store',
  'internal-error',
]
const infos: readonly Reported['kind'][] = [
  'seed-unresolved',
  'self-as-seed',
  'address-changed',
  'generation-raised',
  'own-pause',
  'unknown-key',
  'stopped',
]

export const withSeverity = (reported: Reported): Diagnostic => ({
  severity: errors.includes(reported.kind) ? 'error' : infos.includes(reported.kind) ? 'info' : 'warning',
  ...reported,
})
