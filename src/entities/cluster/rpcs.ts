/** What the processes of one type of entities ask each other. docs/internals/how-an-entity-moves.md explains the steps. */
import type { PeerName } from '../../index.js'
import type { EntityStatus } from '../inspection/entity-status.js'
import type { EncodedRecord, RecordDiff } from '../runtime/record.js'
import type { StateUpdate } from '../runtime/patches.js'
import type { DatabaseRpcs, DatabaseTopics } from '../database/rpcs.js'
import type { Process, ReplicaSet } from './replica-set.js'

/**
 * A batch, a change or a bundle ends with the text that reaches this length, in characters. Requests that grew with the backlog would
 * delay all others, and so make the backlog grow further.
 */
export const fullLength = 64 * 1024

/** Each failover of a shard begins a higher epoch. A process refuses each step of an epoch once it has promised a higher one. */
export interface InEpoch {
  readonly shard: number
  readonly epoch: number
}

/**
 * A random number that names one line of a shard's history. Within a branch, a newer replica has all committed changes of an older one. A
 * failover that cannot promise this begins a new branch.
 */
export type Branch = number

// Commands

/** The commands of one caller for one shard. The caller repeats a batch until it has the results, and only then sends the next. */
export interface CommandBatch {
  readonly shard: number
  readonly caller: Process
  readonly number: number
  /** Each is an encoded `Call`. */
  readonly calls: readonly string[]
}

/** Proves that a batch has been applied. A shard keeps the last deduplication record of each caller. */
export interface DeduplicationRecord {
  readonly caller: Process
  readonly number: number
  /** The JSON of a `Result[]`, for the first commands of the batch. The owner has not applied those that have no result. */
  readonly results: string
}

/** The new parts of an entity. The others stay as they are. */
export interface Written<State = string | null> extends RecordDiff<State> {
  readonly id: string
}

/** What an owner does to its replica in one step, and its backup after it. */
export interface Change<State = string | null> {
  readonly written?: readonly Written<State>[] | undefined
  /** An event whose handler has succeeded. */
  readonly delivered?: { readonly id: string; readonly key: string } | undefined
  /** The entities whose commands have failed or changed nothing. Their idle time begins again. */
  readonly used?: readonly string[] | undefined
  /**
   * Idle entities without a subscriber, and old tombstones. No trace remains, so a merge may restore them.
   */
  readonly evicted?: readonly string[] | undefined
  readonly deduplicationRecord?: DeduplicationRecord | undefined
  /** The callers whose deduplication records end. */
  readonly forgotten?: readonly Process[] | undefined
}

// Failovers

/** The voters of a shard. The next failover needs a majority of each replica set. */
export interface Config extends InEpoch {
  readonly replicaSet: ReplicaSet
  /** The replica sets that are being replaced. They count until the release. */
  readonly formerReplicaSets: readonly ReplicaSet[]
}

export const replicaSetsOf = ({ replicaSet, formerReplicaSets }: Config): readonly ReplicaSet[] => [
  replicaSet,
  ...formerReplicaSets,
]

/** Describes the replica that a process holds. */
export interface Head {
  readonly process: Process
  readonly branch: Branch
  readonly epoch: number
  /** Counts the changes in this epoch. */
  readonly version: number
  readonly isEmpty: boolean
}

/** How long the failovers of a shard have waited for the voters of one configuration. */
export interface Wait {
  /** The epoch of that configuration, or 0 if the failovers have found none. */
  readonly epoch: number
  readonly forMs: number
}

/** What a process knows of a shard at the moment of its promise. */
export interface Vote {
  readonly config?: Config | undefined
  readonly head?: Head | undefined
  /** From a process without a configuration: the members that may have one. A new process may not know all of them. */
  readonly mayKnowMore?: readonly PeerName[] | undefined
  readonly wait?: Wait | undefined
}

/** A process promises an epoch, unless it has promised that one or a higher one before. */
export type PromiseResponse =
  { readonly kind: 'promised'; readonly vote: Vote } | { readonly kind: 'preempted'; readonly epoch: number }

/** Makes a process a replica, whose replica combines the sources. */
export interface Installation {
  readonly config: Config
  readonly branch: Branch
  readonly sources: readonly Head[]
}

/** The result of a failover whose owner has begun to serve. Its replicas have all committed changes of the branch. */
export interface Release {
  readonly config: Config
  readonly branch: Branch
}

/** The requests that travel in bundles. */
export interface ReplicationRpcs extends DatabaseRpcs {
  run: {
    request: CommandBatch
    response: { readonly branch: Branch; readonly results: DeduplicationRecord['results'] }
  }
  append: { request: InEpoch & { readonly version: number; readonly change: Change<StateUpdate> }; response: undefined }
  prepare: {
    request: InEpoch & { readonly replicaSet: ReplicaSet; readonly wait?: Wait | undefined }
    response: PromiseResponse
  }
  install: { request: Installation; response: undefined }
  accept: { request: Config; response: undefined }
  learn: { request: Release; response: undefined }
  /** From a voter that may have missed a failover, with the epoch that it has promised and the branch of its replica. */
  catchUp: { request: InEpoch & { readonly branch: Branch | undefined }; response: Release }
}

/** How a step has ended. */
export type Answer<T = undefined> =
  | { readonly kind: 'done'; readonly response: T }
  /** The step has had no effect, and never will. */
  | { readonly kind: 'refused' }
  /** The step may have had an effect. */
  | { readonly kind: 'inDoubt' }
  /** Like `inDoubt`, and the process has ended or become unreachable while it had the step. */
  | { readonly kind: 'gone' }

export const done: Answer = { kind: 'done', response: undefined }
export const refused: Answer<never> = { kind: 'refused' }
export const inDoubt: Answer<never> = { kind: 'inDoubt' }

// Other requests and streams

/** An entity on its way to a new replica. Its times of change and use are durations, so the clocks of the two machines do not matter. */
export interface EntityRow extends EncodedRecord {
  readonly id: string
  readonly branch: Branch
  readonly epoch: number
  readonly version: number
  readonly origin: string | undefined
  readonly changedAgoMs: number
  readonly usedAgoMs: number
}

/** A part of a replica. */
export interface Page {
  readonly entities: readonly EntityRow[]
  readonly deduplicationRecords: readonly (DeduplicationRecord & { readonly usedAgoMs: number })[]
  readonly isLast: boolean
}

/** A committed state of an entity. The first one of a stream is whole. */
export interface StateNotification {
  readonly branch: Branch
  readonly update: StateUpdate
}

export interface IdsPage {
  readonly ids: readonly string[]
  /** Whether further ids follow the last one. This page is then sorted. */
  readonly hasMore: boolean
}

export interface Topics extends DatabaseTopics {
  rpcs: {
    request: { readonly to: Process; readonly kind: keyof ReplicationRpcs; readonly requests: readonly unknown[] }
    response: readonly Answer<unknown>[]
  }
  /** For a look-up: what the process knows about the entity with this id. */
  status: { request: string; response: EntityStatus }
  /** The next page of a replica. */
  page: { request: InEpoch; response: Page }
  /** A stream that emits as soon as the process serves the shard. */
  serving: { request: { readonly to: Process; readonly shard: number }; response: true }
  /** A stream of the committed states of the entity with this id. */
  watch: { request: string; response: StateNotification }
  /** A stream that emits one page of the ids of a shard, as soon as the process serves it. */
  ids: { request: { readonly shard: number; readonly afterId: string }; response: IdsPage }
}
