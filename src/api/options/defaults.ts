import type { DetectionOptions, LimitOptions, TimingOptions } from './options.js'

/** The default of each option. `options.ts` describes the trade-offs. */
export const defaults = {
  roundIntervalMs: 1000,
  roundJitterMs: 100,
  fanout: 1,
  /** Each partner is contacted every 4 s, before the TCP transport closes the idle connection. */
  partners: 4,
  heartbeatIntervalMs: 1000,
  /** A quarter of the heartbeat interval. */
  evaluationIntervalMs: 250,
  /** Two rounds. A later reply is outdated. */
  exchangeTimeoutMs: 2000,
  /** An isolated node rejoins within this time after its seed returns. */
  seedBackoffCapMs: 4_000,
  /** High, because the receivers may leave at the same moment. */
  goodbyeFanout: 16,
  rumorDelayMs: 20,
  rumorFanout: 3,
  rumorRepeats: 3,
  /** A shorter overlap leaves gaps on a lossy network. At 1,000 writes a second, 500 ms cost 50 % more bytes. */
  rumorOverlapMs: 200,
  /** Enough for presence and similar data. */
  minWritesPerSecond: 1,

  phiDistribution: 'normal',
  suspectPhi: 3,
  probePhi: 1.5,
  probeTimeoutMs: 250,
  probers: 8,
  phiWindow: 100,
  phiMinDeviationMs: 300,
  phiAcceptablePauseMs: 0,
  maxIntervalMs: 20_000,
  failedGraceMs: 60 * 60_000,
  tombstoneGraceMs: 10 * 60_000,

  maxMessageBytes: 64 * 1024,
  /** Holds about 160 peers with names, 1,000 in sections, or 2,000 by position. */
  maxDigestBytes: 8 * 1024,
  /** Up to this cluster size, every idle exchange compares all peers. */
  maxDigestPeers: 128,
  /** An eighth of a message: several fit beside a digest. */
  maxEntryBytes: 8 * 1024,
  maxKeyBytes: 512,
  maxDepth: 32,
  maxKeysPerPeer: 10_000,
  maxPeers: 16_384,
  maxStateBytes: 64 * 1024 * 1024,
} as const satisfies Required<TimingOptions & DetectionOptions & LimitOptions>
