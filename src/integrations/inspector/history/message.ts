// The messages of `GET /history`. Browsers get this file, too.
import type { Diagnostic } from '../../../api/diagnostic.js'
import type { MembershipEvent } from '../../../core/state/events.js'
import type { Shards } from '../../metrics/shards.js'
import type { ByPeer, Sample, Series } from './series.js'

/** A stream begins with the whole history. Then it has one message each second, with the changes. All times are Unix ms. */
export interface HistoryMessage {
  readonly node: NodeView
  /** Only in the first message, which replaces everything known before. */
  readonly series?: Series
  /** In all other messages but the last. `addSample` adds it to the series. */
  readonly sample?: Sample
  readonly events: Changes<LoggedEvent>
  readonly jobs: Changes<LoggedJob>
}

/** The changes of a list whose items have an `id`. */
export interface Changes<T> {
  readonly set: readonly T[]
  readonly deleted: readonly string[]
}

/** The inspected node at one moment. */
export interface NodeView {
  readonly at: number
  /** When the inspector began to record. */
  readonly recordedSince: number
  readonly cluster: string
  /** `undefined` until the node has its address. */
  readonly name: string | undefined
  readonly status: 'idle' | 'joining' | 'starting' | 'ready' | 'draining' | 'stopped'
  /** The option `tuning.suspectPhi`. */
  readonly suspectPhi: number
  /** Of each live peer. */
  readonly phi: ByPeer
  /** Of the live peers whose writes the node waits for. */
  readonly lagMs: ByPeer
  /** The live peers that the node cannot dial. */
  readonly relayedPeers: readonly string[]
  /** The members among which `gossip.owner` chooses: without a role, and then for each role. */
  readonly owners: readonly { readonly role?: string | undefined; readonly names: readonly string[] }[]
  /** Of the live members that have entities. */
  readonly shards: readonly (readonly [member: string, Shards])[]
  /** A few peers that have an inspector, too. */
  readonly otherInspectors: readonly { readonly name: string; readonly url: string }[]
  readonly keys: number
  readonly stateBytes: number
  readonly maxStateBytes: number
  /** The names in the option `maps` of the inspector. */
  readonly maps: readonly string[]
  /** Whether the inspector has the option `jobs`. */
  readonly hasJobs: boolean
}

/** A membership event, a diagnostic, or a new status of the inspected node. */
export interface LoggedEvent {
  readonly id: string
  /** When it happened first. */
  readonly at: number
  readonly kind: MembershipEvent['kind'] | Diagnostic['kind'] | 'status'
  /** Only of a diagnostic. */
  readonly severity?: Diagnostic['severity']
  readonly peer?: string | undefined
  /** The evidence of a failure, the latest message of a diagnostic, or the status. */
  readonly text?: string
  /** How often a diagnostic was reported if more than once, and when last. */
  readonly repeated?: { readonly times: number; readonly lastAt: number }
  /** The sum of the messages that were lost or missed. */
  readonly lostMessages?: number
}

/** A job with its last runs on all nodes. */
export interface LoggedJob {
  readonly id: string
  readonly name: string
  readonly isScheduled: boolean
  readonly nextRunAt: number | undefined
  /** Oldest first. */
  readonly runs: readonly LoggedRun[]
  /** It stays when it is no longer among the last runs. */
  readonly lastFailure: LoggedRun | undefined
}

/** One attempt at one run of a job. */
export interface LoggedRun {
  /** `undefined` for a job that runs once. */
  readonly scheduledAt: number | undefined
  readonly attempt: number
  readonly node: string
  /** `interrupted`: another attempt has followed. */
  readonly state: 'running' | 'completed' | 'failed' | 'interrupted'
  readonly error: string | undefined
}
