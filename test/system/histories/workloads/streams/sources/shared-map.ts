import type { Gossip } from 'grapevine-rx'
import { createSharedMap, type SharedMap } from 'grapevine-rx/shared-map'
import { map } from 'rxjs'
import { type Item, keys, type Source, stateOf, strictItem } from '../source.js'

export type Items = SharedMap<Record<string, Item>>

/** With the strict schema, an absent key reads as this default. */
const schema = strictItem.default(() => ({ id: 'the default', tags: [], isDraft: false as const }))

export const createItems = (gossip: Gossip, isStrict: boolean): Items =>
  createSharedMap<Record<string, Item>>(gossip, 'items', isStrict ? { schema } : {})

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
