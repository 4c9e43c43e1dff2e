// Compiled by `npm run typecheck`, never run: the schema or the reducer of entities types their commands.
import { createGossip } from 'grapevine-rx'
import { createEntities, type Entities } from 'grapevine-rx/entities'
import { z } from 'zod'
import type { Equal, Expect } from './expect.js'

const gossip = createGossip<{ load: number }>({ cluster: 'shop' })

export const counters = createEntities(gossip, 'counter', {
  initial: 0,
  reduce: (count, by: number) => ({ state: count + by }),
})
export const letters = createEntities(gossip, 'letters', {
  schema: z.string().transform((text) => text.length),
  initial: 0,
  reduce: (count, length) => ({ state: count + length, reply: length > 0 }),
})

export type Checks = [
  Expect<Equal<typeof counters, Entities<number, number>>>,
  Expect<Equal<typeof letters, Entities<number, string, boolean>>>,
]
