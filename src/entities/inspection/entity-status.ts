/** What the processes tell an operator about one entity. The dashboard gets these types, too. `null` stands for "none". */
import * as t from 'io-ts'

const orNull = <C extends t.Mixed>(codec: C) => t.union([codec, t.null])

/** The entity's pending commands on one calling process. */
const QueueStatus = t.type({
  caller: t.string,
  count: t.number,
  /** The commands for other entities that wait in the same queue. */
  others: t.number,
  oldest: t.type({ name: t.string, ageMs: t.number }),
})
export type QueueStatus = t.TypeOf<typeof QueueStatus>

const StorageStatus = t.union([
  t.type({ kind: t.literal('backup'), name: orNull(t.string) }),
  /** `loadMs` is how long the store has taken to read the row for this look-up, or `null` if it has not read it. */
  t.type({ kind: t.literal('store'), loadMs: orNull(t.number) }),
])
export type StorageStatus = t.TypeOf<typeof StorageStatus>

/** Summarizes the entity's record. Apart from `state`, it contains no user data: only names from the code, sizes and times. */
const RecordSummary = t.type({
  /** `null` if the entity does not exist. */
  stateBytes: orNull(t.number),
  /** The stored JSON, if the entity exists and its type has `showStates`. */
  state: orNull(t.string),
  /** The earliest comes first. An overdue timer has a negative time. */
  timers: t.array(t.type({ name: t.string, dueInMs: t.number, isQuarantined: t.boolean })),
  events: orNull(t.type({ count: t.number, oldest: t.type({ kind: t.string, ageMs: t.number, failures: t.number }) })),
})
export type RecordSummary = t.TypeOf<typeof RecordSummary>

/** One node's replica of the entity. `contents` is `null` if the store has not returned a readable row. */
const ReplicaStatus = t.type({
  node: t.string,
  isServing: t.boolean,
  durableStorage: StorageStatus,
  contents: orNull(RecordSummary),
})
export type ReplicaStatus = t.TypeOf<typeof ReplicaStatus>

/** What one process knows about the entity. */
const EntityStatus = t.type({ queue: orNull(QueueStatus), replica: orNull(ReplicaStatus) })
export type EntityStatus = t.TypeOf<typeof EntityStatus>

/** Asks a process for the status of the entity with this id. */
export const statusTopic = { name: 'status', request: t.string, response: EntityStatus }

/** The result of a look-up. */
export const EntityReport = t.type({
  type: t.string,
  id: t.string,
  /** `null` with a database, where entities have no shards. */
  shard: t.union([t.number, t.null]),
  /** The member that has asked all others. */
  source: t.string,
  /** The member to which the source sends the commands. */
  owner: orNull(t.string),
  /** The replica of the serving owner if there is one, or else any other. */
  replica: orNull(ReplicaStatus),
  /** The queue with the oldest command comes first. */
  queues: t.array(QueueStatus),
  /** The live members that have not answered the source in time. */
  unresponsive: t.array(t.string),
  /** The members that may hold entities of this type, and have failed. */
  missing: t.array(t.string),
})
export type EntityReport = t.TypeOf<typeof EntityReport>

/** The channels on which an observer asks a member for an `EntityReport`. */
export const lookUpService = (type: string): string => `entity-look-up:${type}`

/** How long a look-up waits for a member. */
export const lookUpTimeoutMs = 3000
