/** The events in the outbox of one entity, and the bounds of that outbox. */
import type { EntityRecord, NewEvent, WaitingEvent } from '../record.js'
import type { RetryPolicy } from '../../../common/retry.js'

/** An outbox of this many characters accepts no further event. The limit is low because each write of a row carries its outbox. */
export const maxEventsLength = 256 * 1024
/** The limit for commands that handlers dispatch. Only a handler that adds more events than it consumes can reach it. */
export const maxEventsLengthForHandlers = 8 * maxEventsLength

export const lengthOfEvents = (events: readonly WaitingEvent[]): number =>
  events.reduce((sum, { key, json, traceparent = '' }) => sum + key.length + json.length + traceparent.length, 0)

/** Sequence numbers follow the clock, so they keep rising when an id is used again after its row was purged. */
export const appendEvents = (record: EntityRecord, events: readonly NewEvent[], nowMs: number): EntityRecord => {
  const atMs = Math.floor(nowMs)
  const first = Math.max(record.lastSequence + 1, atMs * 1000)
  const added = events.map((event, i): WaitingEvent => ({ sequence: first + i, atMs, ...event }))
  return { ...record, events: [...record.events, ...added], lastSequence: first + added.length - 1 }
}

/** When the first event may start, in Unix ms, or `Infinity` if there is none. */
export const firstEventMs = ({ events, delivery }: EntityRecord): number =>
  delivery.retryAtMs ?? events[0]?.atMs ?? Infinity

/** The time of a retry that is still to come, in Unix ms, or `Infinity`. An event that is due already waits for room instead. */
export const nextRetryMs = ({ delivery: { retryAtMs = 0 } }: EntityRecord, nowMs: number): number =>
  retryAtMs > nowMs ? retryAtMs : Infinity

const maxClockSkewMs = 10_000

/** Whether a retry is further away than the policy allows. A clock that was ahead has set it, so it is due now. */
export const isRetryMisdated = ({ delivery }: EntityRecord, nowMs: number, retry: RetryPolicy): boolean => {
  const { retryAtMs, failures = 1 } = delivery
  return retryAtMs !== undefined && retryAtMs - nowMs > retry.delayMs(failures) + maxClockSkewMs
}
