/** The terms that all parts of entities share: shards, processes and replica sets. docs/internals/how-an-entity-moves.md explains them. */
import * as t from 'io-ts'
import type { PeerName } from '../../index.js'
import { fnv, mixed } from '../../lib/hash.js'
import { randomId } from '../../lib/random.js'

/** Entities move in groups, because one failover for each would take too long. */
export const shardCount = 64

export const ShardNumber = t.refinement(t.number, (n) => Number.isInteger(n) && n >= 0 && n < shardCount)

export const shardOf = (id: string): number => mixed(fnv(id)) % shardCount

/**
 * One life of a node, such as `9f2c41d07be3 web-1:7000`: a random id, and its name. A restart under the same name is a new process, which
 * holds nothing. It is a text, so that it can be compared and be a key.
 */
export type Process = string
export const Process = t.string

export const newProcess = (name: PeerName): Process => `${randomId(6)} ${name}`

export const nameOf = (process: Process): PeerName => process.slice(process.indexOf(' ') + 1)

/** The voters of a shard, in this order: its owner, its backup, and a witness without a replica. A small cluster lacks the last ones. */
export type ReplicaSet = readonly Process[]
export const ReplicaSet = t.readonlyArray(Process)

export const replicaSetSize = 3

export const ownerIn = (replicaSet: ReplicaSet): Process | undefined => replicaSet[0]

export const backupIn = (replicaSet: ReplicaSet): Process | undefined => replicaSet[1]

/** The voters that have a replica. */
export const replicasIn = (replicaSet: ReplicaSet): ReplicaSet => replicaSet.slice(0, 2)

export const isSameReplicaSet = (a: ReplicaSet, b: ReplicaSet): boolean =>
  a.length === b.length && a.every((process, i) => process === b[i])
