import type { Gossip } from 'grapevine-rx'
import { createSharedMap, type SharedMap } from 'grapevine-rx/shared-map'
import { map } from 'rxjs'
import { type Item, keys, type Source, stateOf, strictItem } from '../source.js'

export type Items = SharedMap<Record<string, Item>>

/** The map's strict schema. Unset keys read as its default. */
const schema = strictItem.default(() => ({ id: 'the default', tags: [], isDraft: false as const }))

/** The laws also compare reads that are made before the map is ready. */
export const createItems = (gossip: Gossip, isStrict: boolean): Items =>
  createSharedMap<Record<string, Item>>(gossip, 'items', { delaysReady: false, ...(isStrict && { schema }) })

export const sharedMapSource = (items: Items, isStrict: boolean): Source => {
  const read = () => items.entries()
  return {
    name: 'shared map',
    isReady: () => items.isReady,
    isStrict: () => isStrict,
    streams: [
      { name: 'changes$', read, beginsWith: 'a read', changes$: items.changes$ },
      { name: 'entries$', read, states$: items.entries$ },
      ...keys.map((key) => ({
        name: `value$('${key}')`,
        read: () => stateOf([[key, items.get(key)]]),
        states$: items.value$(key).pipe(map((value) => stateOf([[key, value]]))),
      })),
    ],
    copies: { 'the shared map': read },
    write: (key, item) => (item === undefined ? items.delete(key) : items.set(key, item, { ttlMs: item.ttlMs })),
  }
}

/**
 * Wraps the map for a feed so that `beforeRead` runs before each read, because the feed's reads can also trigger an
 * expiry.
 */
export const withReadHook = (items: Items, beforeRead: () => void): Items => {
  const get: Items['get'] = (key) => {
    beforeRead()
    return items.get(key)
  }
  const keys: Items['keys'] = () => {
    beforeRead()
    return items.keys()
  }
  return Object.assign(Object.create(items) as Items, { get, keys })
}
