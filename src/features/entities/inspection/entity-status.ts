/** What the processes tell an operator about one entity. The dashboard gets these types, too. `null` stands for "none". */
import * as t from 'io-ts'

const orNull = <C extends t.Mixed>(codec: C) => t.union([codec, t.null])

/** The entity's pending commands on one calling process. */
const QueueStatus = t.type({
  caller: t.string,
  count: t.number,
  oldest: t.type({ name: t.string, ageMs: t.number }),
})
export type QueueStatus = t.TypeOf<typeof QueueStatus>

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

/** Asks a process for its commands that wait for the entity with this id. */
export const queueTopic = { name: 'queue', request: t.string, response: orNull(QueueStatus) }

/** The result of a look-up. */
export const EntityReport = t.type({
  type: t.string,
  id: t.string,
  /** The member that has read the row and asked all others. */
  source: t.string,
  /** The member to which the source sends the commands. */
  owner: orNull(t.string),
  /** How long the store has taken to read the row, or `null` if it has failed or was too slow. */
  loadMs: orNull(t.number),
  /** `null` if the store has not returned a readable row. */
  contents: orNull(RecordSummary),
  /** The queue with the oldest command comes first. */
  queues: t.array(QueueStatus),
  /** The live members that have not answered the source in time. */
  unresponsive: t.array(t.string),
})
export type EntityReport = t.TypeOf<typeof EntityReport>

/** The channels on which an observer asks a member for an `EntityReport`. */
export const lookUpService = (type: string): string => `entity-look-up:${type}`

/** How long a look-up waits for a member or the store. */
export const lookUpTimeoutMs = 3000
