// Checks that presence metadata gets its type from the schema or type argument. Compiled by `npm run typecheck`, never
// run.
import { createGossip } from 'grapevine-rx'
import { createPresence, type Presence } from 'grapevine-rx/presence'
import * as t from 'io-ts'
import { z } from 'zod'
import type { Equal, Expect } from './expect.js'

const gossip = createGossip({ cluster: 'chat', schema: { load: t.number } })

export const withZod = createPresence(gossip, { schema: z.object({ typing: z.boolean() }) })
export const withIoTs = createPresence(gossip, { schema: t.string })
export const withType = createPresence<{ seat: number }>(gossip)
export const untyped = createPresence(gossip)

export type Checks = [
  Expect<Equal<typeof withZod, Presence<{ typing: boolean }>>>,
  Expect<Equal<typeof withIoTs, Presence<string>>>,
  Expect<Equal<typeof withType, Presence<{ seat: number }>>>,
  Expect<Equal<typeof untyped, Presence>>,
]

// @ts-expect-error the metadata doesn't match the schema
withZod.track('room', 'ada', { typing: 'yes' })
// @ts-expect-error an update must match the schema too
withZod.track('room', 'ada', { typing: true }).update({})
