/** Which processes host shards, and how a replica set spreads over zones. */
import { type Process, type ReplicaSet, replicaSetSize } from './replica-set.js'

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

/** The first process of each zone comes before all others. So the voters are in different zones where there are enough. */
export const replicaSetAmong = (ranked: readonly LiveProcess[]): ReplicaSet => {
  // A starting process runs no event handlers, so it owns shards only while no process is ready.
  const readyFirst = [...ranked].sort((a, b) => Number(b.isReady) - Number(a.isReady))
  const firstByZone = new Map<string, LiveProcess>()
  for (const candidate of readyFirst) if (!firstByZone.has(candidate.zone)) firstByZone.set(candidate.zone, candidate)
  const preferred = new Set([...firstByZone.values(), ...readyFirst])
  return [...preferred].slice(0, replicaSetSize).map(({ process }) => process)
}
