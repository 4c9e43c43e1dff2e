/** Evicts idle entities, old tombstones and expired deduplication records. */
import type { ReplicatedContext } from '../context.js'
import type { Process } from '../../cluster/replica-set.js'
import type { ShardReplica } from './shard-replica.js'
import type { ShardChange } from '../shard-data.js'
import { isBucketId } from '../../runtime/outbox/dead-letter-bucket.js'

/** Twice the longest time for which a caller may retry a batch. */
const deduplicationTtlMs = 600_000
/** Long enough for every process to detect a partition that began before the deletion. */
const tombstoneTtlMs = 600_000
const maxEntitiesPerSweep = 200

/** The next part of a sweep, or `undefined` if nothing is left. */
export const sweepOf = (
  replica: ShardReplica,
  isWatched: (id: string) => boolean,
  { scheduler, idleMs, placement }: ReplicatedContext,
): ShardChange | undefined => {
  const nowMs = scheduler.now()
  const idle = unusedSince(nowMs - idleMs, replica.entities.keys(), replica)
  // A merge would bring a deleted entity back, so its tombstone stays while any member is missing.
  const keepsTombstones = placement.missing.length > 0
  const isNeeded = (id: string): boolean =>
    replica.scheduled.has(id) || isBucketId(id) || isWatched(id) || (keepsTombstones && replica.tombstones.has(id))
  const tombstones = keepsTombstones ? [] : unusedSince(nowMs - tombstoneTtlMs, replica.tombstones, replica)
  const evicted = [...idle.filter((id) => !isNeeded(id)), ...tombstones]
  // Marking these entities as used keeps the next sweeps from scanning them again.
  const used = idle.filter(isNeeded)
  const expiredCallers = callersSilentSince(nowMs - deduplicationTtlMs, replica)
  return evicted.length + used.length + expiredCallers.length > 0 ? { evicted, used, expiredCallers } : undefined
}

/** @param ids In the order of use. */
const unusedSince = (sinceMs: number, ids: Iterable<string>, { entities }: ShardReplica): string[] => {
  const unused: string[] = []
  for (const id of ids) {
    if ((entities.get(id)?.usedMs ?? Infinity) > sinceMs || unused.length === maxEntitiesPerSweep) break
    unused.push(id)
  }
  return unused
}

const callersSilentSince = (sinceMs: number, { deduplicationRecords }: ShardReplica): Process[] =>
  [...deduplicationRecords].filter(([, { usedMs }]) => usedMs <= sinceMs).map(([caller]) => caller)
