/** Which processes host shards, and how a replica set spreads over zones. */
import { scoresOf } from '../../core/lib/hash.js'
import { nameOf, type Process, type ReplicaSet, replicaSetSize, shardCount } from './replica-set.js'

/** A live process that has registered for the entity type. */
export interface LiveProcess {
  readonly process: Process
  readonly zone: string
  readonly isReady: boolean
  readonly isEnding: boolean
}

/** Prefers ready processes, but a starting process is better than no backup. If all are leaving, one takes every shard. */
export const candidatesAmong = (live: readonly LiveProcess[]): readonly LiveProcess[] => {
  const staying = live.filter(({ isEnding }) => !isEnding)
  if (staying.length === 0) return live.slice(0, 1)
  const ready = staying.filter(({ isReady }) => isReady)
  if (ready.length < 2) return staying
  // A starting process is also better than two voters in one zone. This node may see a process drain before it sees
  // that the successor is ready.
  const zones = new Set(ready.map(({ zone }) => zone))
  const lacksZone = zones.size < replicaSetSize && zones.size < ready.length
  return lacksZone ? staying.filter(({ isReady, zone }) => isReady || !zones.has(zone)) : ready
}

/** Each bonus outweighs all smaller ones and any score. */
const readyBonus = 2 ** 32
const newZoneBonus = 2 ** 33

/**
 * Chooses the voters one by one, which is cheaper than sorting all candidates for each shard. A zone without a voter comes first, so
 * the voters are in different zones where there are enough. A ready process comes next, because a starting one runs no event handlers.
 *
 * @param scores The score of each candidate, below 2 ** 32. The lower name wins a tie.
 */
export const replicaSetAmong = (candidates: readonly LiveProcess[], scores: readonly number[] = []): ReplicaSet => {
  const voters: Process[] = []
  const zones: string[] = []
  while (voters.length < replicaSetSize) {
    let best: LiveProcess | undefined
    let bestRank = -1
    for (let i = 0; i < candidates.length; i++) {
      const { process, zone, isReady } = candidates[i] as LiveProcess
      const rank = (zones.includes(zone) ? 0 : newZoneBonus) + (isReady ? readyBonus : 0) + (scores[i] ?? 0)
      const isBetter =
        best === undefined || rank > bestRank || (rank === bestRank && nameOf(process) < nameOf(best.process))
      if (!isBetter || voters.includes(process)) continue
      best = candidates[i]
      bestRank = rank
    }
    if (best === undefined) break
    voters.push(best.process)
    zones.push(best.zone)
  }
  return voters
}

/** The replica set of each shard, and the candidates from which they were chosen. */
export interface ShardAssignment {
  readonly candidates: readonly LiveProcess[]
  readonly replicaSets: readonly ReplicaSet[]
}

export const noAssignment: ShardAssignment = { candidates: [], replicaSets: [] }

/**
 * Assigns the shards of a type by rendezvous hashing. The result does not depend on `previous`, which only saves work: while all voters
 * of a shard are unchanged, only a new or changed candidate can displace one.
 */
export const assignShards = (
  type: string,
  candidates: readonly LiveProcess[],
  previous: ShardAssignment,
): ShardAssignment => {
  const before = new Map(previous.candidates.map((candidate) => [candidate.process, candidate]))
  const unchanged = new Map<Process, LiveProcess>()
  const changed: LiveProcess[] = []
  for (const candidate of candidates) {
    const old = before.get(candidate.process)
    if (old?.zone === candidate.zone && old.isReady === candidate.isReady) unchanged.set(candidate.process, candidate)
    else changed.push(candidate)
  }
  const replicaSetOf = (shard: number): ReplicaSet => {
    const voters = (previous.replicaSets[shard] ?? []).map((voter) => unchanged.get(voter))
    const contenders = voters.every((voter) => voter !== undefined) ? voters.concat(changed) : candidates
    const names = contenders.map(({ process }) => nameOf(process))
    return replicaSetAmong(contenders, scoresOf(`${type}/${shard}`, names))
  }
  return { candidates, replicaSets: Array.from({ length: shardCount }, (_, shard) => replicaSetOf(shard)) }
}
