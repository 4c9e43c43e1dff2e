import type { Gossip, PresenceFeedOptions } from 'grapevine-rx'
import {
  createPresence,
  type Presence,
  type PresenceChange,
  type PresenceItem,
  type Tracked,
} from 'grapevine-rx/presence'
import { map } from 'rxjs'
import { type Change, type Item, type Key, type Source, type State, stateOf, strictItem } from '../source.js'

export const topic = 'room'

/** The laws also compare reads that are made before presence has loaded, as a feed's are. */
const early = { mayBePartial: true, skipCurrent: false }

export const createRoom = (gossip: Gossip, isStrict: boolean, graceMs: number): Presence<Item> =>
  createPresence<Item>(gossip, { graceMs, ...(isStrict && { schema: strictItem }) })

/** Adapts presence to `Source`. Each entry gets a unique id, which is its key in the state. Entries don't expire. */
export const presenceSource = (room: Presence<Item>, isStrict: boolean): Source => {
  const read = (): State => stateOfList((room as PresenceFeedOptions<Item>['from']).list(topic, early))
  const entries = new Map<Key, Tracked<Item>>()
  let tracks = 0
  let isReady = false
  room.ready().then(
    () => {
      isReady = true
    },
    () => undefined, // `Platform` already reports processes that never become ready
  )
  return {
    name: 'presence',
    isReady: () => isReady,
    isStrict: () => isStrict,
    streams: [
      { name: 'list$', read, states$: room.list$(topic).pipe(map(stateOfList)) },
      {
        name: 'changes$',
        read,
        beginsWith: 'the current values',
        changes$: room.changes$(topic, early).pipe(map(changeOf)),
      },
      {
        name: 'changes$ with skipCurrent',
        read,
        beginsWith: 'a read',
        changes$: room.changes$(topic, { ...early, skipCurrent: true }).pipe(map(changeOf)),
      },
    ],
    copies: { 'the list of presence': read },
    write: (key, item) => {
      const entry = entries.get(key)
      if (item === undefined) {
        entries.delete(key)
        entry?.unsubscribe()
      } else if (entry === undefined) {
        tracks += 1
        entries.set(key, room.track(topic, `user ${tracks} of ${item.id}`, item))
      } else entry.update(item)
    },
  }
}

const stateOfList = (list: Iterable<PresenceItem<Item>>): State =>
  stateOf([...list].map(({ id, metas }) => [id, metas[0]]))

const changeOf = (change: PresenceChange<Item>): Change => {
  const { id: key, meta } = change
  if (change.kind === 'left') return { key, value: undefined, previous: meta }
  return { key, value: meta, previous: change.kind === 'updated' ? change.previous : undefined }
}
