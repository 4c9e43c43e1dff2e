import type { Diagnostic as Reported } from '../core/state/events.js'

/**
 * - `error`: this node cannot do its work until somebody acts.
 * - `warning`: something is wrong, and the node works around it.
 * - `info`: expected now and then, for example during a restart.
 */
export type Severity = 'info' | 'warning' | 'error'

/** A problem that a node reports instead of throwing, with advice. */
export interface Diagnostic extends Reported {
  readonly severity: Severity
}

const severities: Readonly<Record<Reported['kind'], Severity>> = {
  'refused-message': 'warning',
  'wrong-cluster': 'warning',
  'refused-by-peer': 'error',
  'other-key': 'warning',
  'not-admitted': 'warning',
  keys: 'error',
  seeds: 'warning',
  unencrypted: 'warning',
  'not-joined': 'warning',
  'not-ready': 'warning',
  'start-failed': 'error',
  unreachable: 'warning',
  transport: 'warning',
  'self-as-seed': 'info',
  'address-unreachable': 'warning',
  'address-changed': 'info',
  'generation-raised': 'info',
  'name-conflict': 'error',
  'far-future-generation': 'warning',
  'own-pause': 'info',
  'replication-lag': 'warning',
  'too-many-peers': 'warning',
  'too-many-keys': 'warning',
  'large-entry': 'warning',
  'state-full': 'warning',
  'write-pressure': 'warning',
  'value-refused': 'warning',
  'unknown-key': 'info',
  relayed: 'warning',
  'messages-unavailable': 'error',
  'messages-delayed': 'warning',
  'messages-lost': 'warning',
  'messages-missed': 'warning',
  'clock-ahead': 'warning',
  'map-file': 'error',
  'map-unconfirmed': 'warning',
  'map-outdated': 'warning',
  'entities-no-backup': 'warning',
  'entities-waiting': 'warning',
  'entities-lost': 'error',
  'entities-conflict': 'error',
  'entities-store': 'error',
  'entities-not-handed-over': 'warning',
  'handler-failed': 'warning',
  'leave-timeout': 'warning',
  'job-failed': 'warning',
  'job-late': 'warning',
  'job-skipped': 'warning',
  'job-repeated': 'warning',
  'job-clock': 'warning',
  stopped: 'info',
  'internal-error': 'error',
  sink: 'warning',
}

export const withSeverity = (reported: Reported): Diagnostic => ({ severity: severities[reported.kind], ...reported })
