import { aFlag, checkOptions, numberIn } from '../lib/arguments.js'

/** @experimental */
export interface ReplicatedMemoryOptions {
  /**
   * How long a failover waits for a quorum of the replica set before it continues without one. A partition that lasts longer can cause
   * a conflict. Default `60_000`.
   */
  readonly quorumTimeoutMs?: number | undefined
  /**
   * With `false`, replication is asynchronous: `dispatch` resolves before the backup has the outcome. A crash, a pause or a partition can
   * then lose the last commands without a report. A crash loses the commands of about 100 ms. Default `true`.
   */
  readonly waitForBackup?: boolean | undefined
}

/**
 * The result of {@link replicatedMemory}. It holds no data, so several types of entities may share it.
 *
 * @experimental
 */
export interface ReplicatedMemory {
  readonly kind: 'replicated-memory'
  readonly quorumTimeoutMs: number
  readonly waitForBackup: boolean
}

/**
 * A value for the option `store` that needs no database: each entity lives in the memory of its owner and of one backup replica. The
 * state survives deploys and the loss of one machine at a time, but it is gone when all processes end.
 *
 * @throws `ConfigError` for an invalid option.
 * @see docs/guides/entities-in-memory.md
 * @example createEntities(gossip, 'room', { store: replicatedMemory(), initial, commands })
 * @experimental
 */
export const replicatedMemory = (options: ReplicatedMemoryOptions = {}): ReplicatedMemory => {
  checkOptions('replicatedMemory', options, { quorumTimeoutMs: numberIn(1), waitForBackup: aFlag })
  const { quorumTimeoutMs = 60_000, waitForBackup = true } = options
  return { kind: 'replicated-memory', quorumTimeoutMs, waitForBackup }
}

export const isReplicatedMemory = (value: unknown): value is ReplicatedMemory =>
  (Object(value) as Partial<ReplicatedMemory>).kind === 'replicated-memory'
