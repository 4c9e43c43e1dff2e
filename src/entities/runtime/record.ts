/**
 * The durable data of an entity, with its one encoding and its one diff. Both backends use only these functions to store, copy and
 * compare records. Each function lists all fields, so the compiler names every place that must handle a new one.
 */
import * as t from 'io-ts'
import { partial } from '../cluster/rpcs.js'
import { applyKeysDiff, diffKeys, keysDiff, type KeysDiff, lastExpiryMs, usedKey, type UsedKey } from './idempotency.js'
import { WaitingEvent, DeliveryState, noDelivery, SuspectTimer } from './record-parts.js'

/** Records are immutable. A field that has not changed keeps its identity, so `===` compares fields. */
export interface EntityRecord {
  /** The state as JSON, or `null` if the entity does not exist. */
  readonly state: string | null
  /** When each timer is due, in Unix ms, by its name. It may include timers that only other releases define. */
  readonly timers: Readonly<Record<string, number>>
  /** The outbox: the events whose handlers have not succeeded yet, the oldest first. A deletion keeps them. */
  readonly events: readonly WaitingEvent[]
  /** The sequence number of the last event that has entered the outbox, or 0. */
  readonly lastSequence: number
  readonly delivery: DeliveryState
  readonly suspectTimers: readonly SuspectTimer[]
  /** The idempotency keys of committed commands, the oldest first. A deletion keeps them. */
  readonly usedKeys: readonly UsedKey[]
}

/** The record of an id that has never been written. */
export const absent: EntityRecord = {
  state: null,
  timers: {},
  events: [],
  lastSequence: 0,
  delivery: noDelivery,
  suspectTimers: [],
  usedKeys: [],
}

type ForEachField<T = unknown> = Record<keyof EntityRecord, T>
type Optional<T> = { readonly [Field in keyof T]?: T[Field] | undefined }

const fieldCodecs = {
  state: t.union([t.string, t.null]),
  timers: t.record(t.string, t.number),
  events: t.readonlyArray(WaitingEvent),
  lastSequence: t.number,
  delivery: DeliveryState,
  suspectTimers: t.readonlyArray(SuspectTimer),
  usedKeys: t.readonlyArray(usedKey),
} satisfies { [Field in keyof EntityRecord]: t.Type<EntityRecord[Field]> }

/** A record in a row of the store, or on its way to a new replica. Empty fields are left out. */
export type EncodedRecord = Optional<EntityRecord>
export const encodedRecord = partial(fieldCodecs) as t.Type<EncodedRecord>

export const encodeRecord = (record: EntityRecord): EncodedRecord =>
  ({
    state: record.state,
    timers: hasTimers(record) ? record.timers : undefined,
    events: record.events.length > 0 ? record.events : undefined,
    lastSequence: ifChanged(absent.lastSequence, record.lastSequence),
    delivery: record.events.length > 0 ? record.delivery : undefined,
    suspectTimers: record.suspectTimers.length > 0 ? record.suspectTimers : undefined,
    usedKeys: record.usedKeys.length > 0 ? record.usedKeys : undefined,
  }) satisfies ForEachField

export const decodeRecord = (encoded: EncodedRecord): EntityRecord => ({
  state: encoded.state ?? absent.state,
  timers: encoded.timers ?? absent.timers,
  events: encoded.events ?? absent.events,
  lastSequence: encoded.lastSequence ?? absent.lastSequence,
  delivery: encoded.delivery ?? absent.delivery,
  suspectTimers: encoded.suspectTimers ?? absent.suspectTimers,
  usedKeys: encoded.usedKeys ?? absent.usedKeys,
})

/** An outbox loses events only at its head, and gains them only at its tail. */
const eventsDiff = t.type({ removedCount: t.number, added: fieldCodecs.events })
type EventsDiff = t.TypeOf<typeof eventsDiff>

/** The fields in which a record differs from its previous version. On the wire, `State` may be a patch. */
export type RecordDiff<State = EntityRecord['state']> = Optional<
  Omit<EntityRecord, 'state' | 'events' | 'usedKeys'> & { state: State; events: EventsDiff; usedKeys: KeysDiff }
>
export const recordDiff = <State>(state: t.Type<State>) =>
  partial({ ...fieldCodecs, state, events: eventsDiff, usedKeys: keysDiff }) as t.Type<RecordDiff<State>>

export const diffRecords = (before: EntityRecord, after: EntityRecord): RecordDiff =>
  ({
    state: ifChanged(before.state, after.state),
    timers: ifChanged(before.timers, after.timers),
    events: before.events === after.events ? undefined : diffEvents(before.events, after.events),
    lastSequence: ifChanged(before.lastSequence, after.lastSequence),
    delivery: ifChanged(before.delivery, after.delivery),
    suspectTimers: ifChanged(before.suspectTimers, after.suspectTimers),
    usedKeys: before.usedKeys === after.usedKeys ? undefined : diffKeys(before.usedKeys, after.usedKeys),
  }) satisfies ForEachField

export const applyDiff = (before: EntityRecord, diff: RecordDiff): EntityRecord => ({
  state: diff.state === undefined ? before.state : diff.state,
  timers: diff.timers ?? before.timers,
  events: diff.events ? [...before.events.slice(diff.events.removedCount), ...diff.events.added] : before.events,
  lastSequence: diff.lastSequence ?? before.lastSequence,
  delivery: diff.delivery ?? before.delivery,
  suspectTimers: diff.suspectTimers ?? before.suspectTimers,
  usedKeys: diff.usedKeys ? applyKeysDiff(before.usedKeys, diff.usedKeys) : before.usedKeys,
})

export const isEmptyDiff = (diff: RecordDiff): boolean => fields.every((field) => diff[field] === undefined)

/** Whether a diff holds the result of a command, which must be neither repeated nor lost. All other changes are bookkeeping. */
export const hasEffect = (diff: RecordDiff): boolean => effectChecks.some((check) => check(diff))

const isEffect: ForEachField<(diff: RecordDiff) => boolean> = {
  state: ({ state }) => state !== undefined,
  timers: () => false,
  events: ({ events }) => events !== undefined && events.added.length > 0,
  lastSequence: () => false,
  delivery: () => false,
  suspectTimers: () => false,
  usedKeys: ({ usedKeys }) => usedKeys !== undefined && usedKeys.written.length > 0,
}

const effectChecks = Object.values(isEffect)
const fields = Object.keys(absent) as (keyof EntityRecord)[]

const ifChanged = <T>(before: T, after: T): T | undefined => (before === after ? undefined : after)

const diffEvents = (before: readonly WaitingEvent[], after: readonly WaitingEvent[]): EventsDiff => {
  const firstKept = before.findIndex((event) => event === after[0])
  const removedCount = firstKept === -1 ? before.length : firstKept
  return { removedCount, added: after.slice(before.length - removedCount) }
}

export const hasTimers = ({ timers }: EntityRecord): boolean =>
  timers !== absent.timers && Object.keys(timers).length > 0

export interface ActiveTimer {
  readonly name: string
  readonly dueMs: number
}

/** The timers that are not quarantined. */
export const activeTimers = ({ timers, suspectTimers }: EntityRecord): ActiveTimer[] => {
  const isQuarantined = ({ name, dueMs }: ActiveTimer): boolean =>
    suspectTimers.some((one) => one.isQuarantined === true && one.name === name && one.dueMs === dueMs)
  return Object.entries(timers)
    .map(([name, dueMs]) => ({ name, dueMs }))
    .filter((timer) => !isQuarantined(timer))
}

/** When the first timer is due or the idempotency keys expire, in Unix ms, or `Infinity`. */
export const firstDueMs = (record: EntityRecord): number =>
  Math.min(lastExpiryMs(record.usedKeys), ...activeTimers(record).map(({ dueMs }) => dueMs))
