/**
 * The durable data of an entity, with its one encoding and its one diff. Both backends use only these functions to store, copy and
 * compare records. Each function lists all fields, so the compiler names every place that must handle a new one.
 */
import * as t from 'io-ts'
import { applyKeysDiff, diffKeys, keysDiff, type KeysDiff, lastExpiryMs, usedKey, type UsedKey } from './idempotency.js'

/** Records are immutable. A field that has not changed keeps its identity, so `===` compares fields. */
export interface EntityRecord {
  /** The state as JSON, or `null` if the entity does not exist. */
  readonly state: string | null
  /** When each timer is due, in Unix ms, by its name. It may include timers that only other releases define. */
  readonly timers: Readonly<Record<string, number>>
  /** The outbox: the events whose handlers have not succeeded yet, the oldest first. A deletion keeps them. */
  readonly events: readonly WaitingEvent[]
  /** The idempotency keys of committed commands, the oldest first. A deletion keeps them. */
  readonly usedKeys: readonly UsedKey[]
}

const waitingEvent = t.type({
  key: t.string,
  /** When the command emitted the event, in Unix ms. */
  atMs: t.number,
  json: t.string,
})
export type WaitingEvent = Readonly<t.TypeOf<typeof waitingEvent>>

/** The record of an id that has never been written. */
export const absent: EntityRecord = { state: null, timers: {}, events: [], usedKeys: [] }

type ForEachField<T = unknown> = Record<keyof EntityRecord, T>
type Optional<T> = { readonly [Field in keyof T]?: T[Field] | undefined }

const fieldCodecs = {
  state: t.union([t.string, t.null]),
  timers: t.record(t.string, t.number),
  events: t.readonlyArray(waitingEvent),
  usedKeys: t.readonlyArray(usedKey),
} satisfies { [Field in keyof EntityRecord]: t.Type<EntityRecord[Field]> }

/** A record in a row of the store, or on its way to a new replica. Empty fields are left out. */
export type EncodedRecord = Optional<EntityRecord>
export const encodedRecord = t.partial(fieldCodecs) as t.Type<EncodedRecord>

export const encodeRecord = (record: EntityRecord): EncodedRecord =>
  ({
    state: record.state,
    timers: hasTimers(record) ? record.timers : undefined,
    events: record.events.length > 0 ? record.events : undefined,
    usedKeys: record.usedKeys.length > 0 ? record.usedKeys : undefined,
  }) satisfies ForEachField

export const decodeRecord = (encoded: EncodedRecord): EntityRecord => ({
  state: encoded.state ?? absent.state,
  timers: encoded.timers ?? absent.timers,
  events: encoded.events ?? absent.events,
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
  t.partial({ ...fieldCodecs, state, events: eventsDiff, usedKeys: keysDiff }) as t.Type<RecordDiff<State>>

export const diffRecords = (before: EntityRecord, after: EntityRecord): RecordDiff =>
  ({
    state: ifChanged(before.state, after.state),
    timers: ifChanged(before.timers, after.timers),
    events: before.events === after.events ? undefined : diffEvents(before.events, after.events),
    usedKeys: before.usedKeys === after.usedKeys ? undefined : diffKeys(before.usedKeys, after.usedKeys),
  }) satisfies ForEachField

export const applyDiff = (before: EntityRecord, diff: RecordDiff): EntityRecord => ({
  state: diff.state === undefined ? before.state : diff.state,
  timers: diff.timers ?? before.timers,
  events: diff.events ? [...before.events.slice(diff.events.removedCount), ...diff.events.added] : before.events,
  usedKeys: diff.usedKeys ? applyKeysDiff(before.usedKeys, diff.usedKeys) : before.usedKeys,
})

export const isEmptyDiff = (diff: RecordDiff): boolean => fields.every((field) => diff[field] === undefined)

/** Whether a diff holds the result of a command, which must be neither repeated nor lost. All other changes are bookkeeping. */
export const hasEffect = (diff: RecordDiff): boolean => fields.some((field) => isEffect[field](diff))

const isEffect: ForEachField<(diff: RecordDiff) => boolean> = {
  state: ({ state }) => state !== undefined,
  timers: () => false,
  events: ({ events }) => events !== undefined && events.added.length > 0,
  usedKeys: ({ usedKeys }) => usedKeys !== undefined && usedKeys.written.length > 0,
}

const fields = Object.keys(absent) as (keyof EntityRecord)[]

const ifChanged = <T>(before: T, after: T): T | undefined => (before === after ? undefined : after)

const diffEvents = (before: readonly WaitingEvent[], after: readonly WaitingEvent[]): EventsDiff => {
  const firstKept = before.findIndex((event) => event === after[0])
  const removedCount = firstKept === -1 ? before.length : firstKept
  return { removedCount, added: after.slice(before.length - removedCount) }
}

/** An outbox of this many characters accepts no further event. The limit is low because each write of a row carries its outbox. */
export const maxEventsLength = 256 * 1024
/** The limit for commands that handlers dispatch. Only a handler that adds more events than it consumes can reach it. */
export const maxEventsLengthForHandlers = 8 * maxEventsLength

export const lengthOfEvents = (events: readonly WaitingEvent[]): number =>
  events.reduce((sum, { key, json }) => sum + key.length + json.length, 0)

export const hasTimers = ({ timers }: EntityRecord): boolean =>
  timers !== absent.timers && Object.keys(timers).length > 0

/** When the first timer is due or the idempotency keys expire, in Unix ms, or `Infinity`. */
export const firstDueMs = ({ timers, usedKeys }: EntityRecord): number =>
  Math.min(lastExpiryMs(usedKeys), ...Object.values(timers))

/** The events after the one with this key, or the same list if no event has the key. */
export const eventsAfter = (events: readonly WaitingEvent[], key: string | undefined): readonly WaitingEvent[] => {
  const index = events.findIndex((event) => event.key === key)
  return index === -1 ? events : events.slice(index + 1)
}
