import type { IntervalSettings, PhiSettings } from './evidence/phi.js'

/** The settings of the protocol. `src/api/options` has their defaults and explains them. */
export interface Settings extends IntervalSettings {
  readonly cluster: string
  /** Whether this node only watches the cluster: see `observe`. */
  readonly isObserver: boolean
  /** After this time without a member, the node bootstraps a cluster; `undefined` for the default rule of `joining`. */
  readonly aloneAfterMs?: number | undefined
  readonly fanout: number
  readonly partners: number
  readonly roundIntervalMs: number
  readonly roundJitterMs: number
  readonly heartbeatIntervalMs: number
  readonly evaluationIntervalMs: number
  readonly exchangeTimeoutMs: number
  readonly seedBackoffCapMs: number
  readonly goodbyeFanout: number
  readonly rumorDelayMs: number
  readonly rumorFanout: number
  readonly rumorRepeats: number
  readonly phi: PhiSettings
  readonly pauseToleranceMs: number
  readonly suspectPhi: number
  readonly probePhi: number
  readonly probeTimeoutMs: number
  readonly probers: number
  readonly failedGraceMs: number
  readonly tombstoneGraceMs: number
  readonly maxMessageBytes: number
  readonly maxEntryBytes: number
  readonly maxDigestBytes: number
  readonly maxPeers: number
  readonly maxKeysPerPeer: number
  readonly maxStateBytes: number
}
