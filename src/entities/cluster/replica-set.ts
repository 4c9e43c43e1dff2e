/** The terms that all parts of entities share: shards, processes and replica sets. docs/internals/how-an-entity-moves.md explains them. */
import * as t from 'io-ts'
import type { PeerName } from '../../index.js'
import { fnv, mixed } from '../../core/lib/hash.js'
import { randomId } from '../../lib/random.js'

/** Entities move in groups, because one failover for each would take too long. */
export const shardCount = 64

export const ShardNumber = t.refinement(t.number, (n) => Number.isInteger(n) && n >= 0 && n < shardCount)

export const shardOf = (id: string): number => mixed(fnv(id)) % shardCount

/**
 * One run of a node, as a random id and the node's name: `9f2c41d07be3 web-1:7000`. A node that restarts under the same
 * name is a new process, because it has lost its memory.
 */
export type Process = string
export const Process = t.string

export const newProcess = (name: PeerName): Process => `${randomId(6)} ${name}`

export const nameOf = (process: Process): PeerName => process.slice(process.indexOf(' ') + 1)

/**
 * The voters of a shard, in this order: the owner, the backup, and a witness that stores no data. The list is shorter
 * in a cluster of one or two processes.
 */
export type ReplicaSet = readonly Process[]
export const ReplicaSet = t.readonlyArray(Process)

export const replicaSetSize = 3

export const ownerIn = (replicaSet: ReplicaSet): Process | undefined => replicaSet[0]

export const backupIn = (replicaSet: ReplicaSet): Process | undefined => replicaSet[1]

export const witnessIn = (replicaSet: ReplicaSet): Process | undefined => replicaSet[2]

/** The voters that store the shard's data: the owner and the backup. */
export const replicasIn = (replicaSet: ReplicaSet): ReplicaSet => replicaSet.slice(0, 2)

export const isSameReplicaSet = (a: ReplicaSet, b: ReplicaSet): boolean =>
  a.length === b.length && a.every((process, i) => process === b[i])
