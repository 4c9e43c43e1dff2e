/** The durable data of an entity: its state, its timers, its outbox and its idempotency keys. */
import * as t from 'io-ts'
import { Process } from '../cluster/process.js'
import { struct } from '../cluster/rpcs.js'
import { keyErasureMs, noKeys, type UsedKeys } from './idempotency.js'

export const NewEvent = struct(
  { key: t.string, kind: t.string, json: t.string },
  {
    /** For a retried dead letter: the sequence number that its handler has seen before. */
    originalSequence: t.number,
    /** Marks the notice that the timer named by `kind` is quarantined. It has no handler, and becomes a dead letter. */
    isTimerNotice: t.boolean,
    /** The span of the command that emitted the event: see `EntityTracing`. */
    traceparent: t.string,
  },
)
export type NewEvent = t.TypeOf<typeof NewEvent>

export const WaitingEvent = t.intersection([
  NewEvent,
  struct({
    sequence: t.number,
    /** When the event entered the outbox, in Unix ms. */
    atMs: t.number,
  }),
])
export type WaitingEvent = t.TypeOf<typeof WaitingEvent>

/** Gives one process, the runner, the exclusive right to start the events of an entity. */
const Claim = struct(
  {
    id: t.string,
    runner: Process,
    /** When the runner made the claim, in Unix ms. */
    atMs: t.number,
  },
  {
    /** The name of the runner's cluster, if that uses the store of another cluster through `shareWith`. */
    guestCluster: t.string,
  },
)
export type Claim = t.TypeOf<typeof Claim>

export const DeliveryState = struct(
  {},
  {
    claim: Claim,
    /** The failed attempts of the first event. */
    failures: t.number,
    /** When the first event may start again, in Unix ms. */
    retryAtMs: t.number,
    /** How many runners were lost since an attempt last ended. */
    crashes: t.number,
    /** The ids of their claims. A runner that was only cut off takes its crash back. */
    revokedClaims: t.readonlyArray(t.string),
    /** Any event up to this sequence number may have killed a runner. */
    poisonUpTo: t.number,
  },
)
export type DeliveryState = t.TypeOf<typeof DeliveryState>

export const noDelivery: DeliveryState = {}

/** A timer that may have killed a process. The entry ends when the time of the timer changes. */
export const PoisonTimer = struct(
  {
    name: t.string,
    dueMs: t.number,
    /** The attempts that were recorded and have not committed a result. `atMs` is in Unix ms. */
    attempts: t.readonlyArray(struct({ process: Process, atMs: t.number })),
  },
  {
    /** The process that has run this timer without a crash. It need not record further attempts. */
    survivor: Process,
    isQuarantined: t.boolean,
  },
)
export type PoisonTimer = t.TypeOf<typeof PoisonTimer>

/** Records are immutable. A field that has not changed keeps its identity, so `===` compares fields. */
export interface EntityRecord {
  /** The state as JSON, or `null` if the entity does not exist. */
  readonly state: string | null
  /** When each timer is due, in Unix ms, by its name. It may include timers that only other releases define. */
  readonly timers: Readonly<Record<string, number>>
  /** For each timer, a unique string from which its next run derives the keys of its events. */
  readonly timerSeeds: Readonly<Record<string, string>>
  /** The outbox: the events whose handlers have not succeeded yet, the oldest first. A deletion keeps them. */
  readonly events: readonly WaitingEvent[]
  /** The sequence number of the last event that has entered the outbox, or 0. */
  readonly lastSequence: number
  readonly delivery: DeliveryState
  readonly poisonTimers: readonly PoisonTimer[]
  /** The idempotency keys of applied and refused commands. A deletion keeps them. */
  readonly usedKeys: UsedKeys
}

/** The record of an id that has never been written. */
export const absent: EntityRecord = {
  state: null,
  timers: {},
  timerSeeds: {},
  events: [],
  lastSequence: 0,
  delivery: noDelivery,
  poisonTimers: [],
  usedKeys: noKeys,
}

const fields = Object.keys(absent) as (keyof EntityRecord)[]

export const isSameRecord = (a: EntityRecord, b: EntityRecord): boolean =>
  fields.every((field) => a[field] === b[field])

/** Whether commands have changed the state, or added an event or a key. That must be neither repeated nor lost. */
export const hasEffect = (before: EntityRecord, after: EntityRecord): boolean =>
  before.state !== after.state || before.lastSequence !== after.lastSequence || before.usedKeys !== after.usedKeys

export interface ActiveTimer {
  readonly name: string
  readonly dueMs: number
}

/** The timers that are not quarantined. */
export const activeTimers = ({ timers, poisonTimers }: EntityRecord): ActiveTimer[] => {
  const isQuarantined = ({ name, dueMs }: ActiveTimer): boolean =>
    poisonTimers.some((one) => one.isQuarantined === true && one.name === name && one.dueMs === dueMs)
  return Object.entries(timers)
    .map(([name, dueMs]) => ({ name, dueMs }))
    .filter((timer) => !isQuarantined(timer))
}

/** When the first timer is due or the idempotency keys expire, in Unix ms, or `Infinity`. */
export const firstDueMs = (record: EntityRecord): number =>
  Math.min(keyErasureMs(record.usedKeys), ...activeTimers(record).map(({ dueMs }) => dueMs))
