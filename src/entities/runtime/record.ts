/** All that an entity consists of, with and without a store. */
export interface EntityRecord {
  /** The state, as JSON. `null` if the entity does not exist. */
  readonly state: string | null
  /** When each timer is due, in Unix ms, by its name. It may have timers of other releases. */
  readonly timers: Readonly<Record<string, number>>
  /** The events that no handler has taken yet, the oldest first. They outlive a deletion. */
  readonly events: readonly WaitingEvent[]
}

export interface WaitingEvent {
  readonly key: string
  /** When its command ran, in Unix ms. */
  readonly atMs: number
  /** The event, as JSON. */
  readonly json: string
}

export const absent: EntityRecord = { state: null, timers: {}, events: [] }

/** An entity takes no further event beyond this length, in characters. With a store, each write carries all waiting events. */
export const maxEventsLength = 256 * 1024
/** The same for the commands of a handler. Only a handler that adds more events than it takes can reach this. */
export const maxEventsLengthForHandlers = 8 * maxEventsLength

export const lengthOfEvents = (events: readonly WaitingEvent[]): number =>
  events.reduce((sum, { key, json }) => sum + key.length + json.length, 0)

/** When the first timer is due, in Unix ms, or `Infinity`. */
export const firstTimerMs = ({ timers }: Pick<EntityRecord, 'timers'>): number => Math.min(...Object.values(timers))

/** The events that follow the one with this key. If none has the key, that is all of them. */
export const eventsAfter = (events: readonly WaitingEvent[], key: string): readonly WaitingEvent[] =>
  events.slice(events.findIndex((event) => event.key === key) + 1)
