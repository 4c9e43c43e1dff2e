// Checks that a validator describes a single value, and that type arguments describe values rather than schemas.
// Compiled by `npm run typecheck`, never run.
import { createGossip, type InputsOf, type ValuesOf } from 'grapevine-rx'
import { injectCluster, provideGossip } from 'grapevine-rx/angular'
import { createMessages, type TopicsOf } from 'grapevine-rx/messages'
import { GossipModule, type GossipService, type MessagesService, type PresenceService } from 'grapevine-rx/nestjs'
import { createPresence } from 'grapevine-rx/presence'
import { createSharedMap, type SharedMap } from 'grapevine-rx/shared-map'
import { SimulatedCluster } from 'grapevine-rx/testing'
import * as t from 'io-ts'
import { z } from 'zod'
import type { Equal, Expect } from './expect.js'

const cluster = 'shop'
const codec = t.type({ laser: t.boolean })
const validator = z.object({ size: z.string().transform((text) => text.length) })
const schema = validator.shape

export const gossip = createGossip({ cluster, schema })
// @ts-expect-error -- a node needs a validator for each key
createGossip({ cluster, schema: codec })
// @ts-expect-error -- a Zod object is rejected too
createGossip({ cluster, schema: validator })
// @ts-expect-error -- the NestJS module needs a validator for each key
GossipModule.forRoot({ cluster, schema: codec })
// @ts-expect-error -- a simulated cluster needs a validator for each key
export const simulated = new SimulatedCluster({ options: { schema: codec } })
// @ts-expect-error -- a browser client needs a validator for each key
provideGossip({ url: '/feed', schema: codec })
// @ts-expect-error -- `injectCluster` needs a validator for each key
injectCluster(codec)
// @ts-expect-error -- messages need a validator for each topic
createMessages(gossip, { schema: codec })

export const messages = createMessages(gossip, { schema })
export const presence = createPresence(gossip, { schema: validator })
export const byKey = createSharedMap(gossip, 'by-key', { schema })
export const anyKey = createSharedMap(gossip, 'any-key', { schema: codec })

type Schema = typeof schema
export type Checks = [
  Expect<Equal<typeof gossip, GossipService<ValuesOf<Schema>, InputsOf<Schema>>>>,
  Expect<Equal<typeof messages, MessagesService<TopicsOf<Schema>, TopicsOf<Schema, 'input'>>>>,
  Expect<Equal<typeof presence, PresenceService<z.output<typeof validator>, z.input<typeof validator>>>>,
  Expect<Equal<typeof byKey, SharedMap<ValuesOf<Schema>, InputsOf<Schema>>>>,
  Expect<Equal<typeof anyKey, SharedMap<Record<string, { laser: boolean }>>>>,
]

declare const gossipBySchema: GossipService<Schema>
declare const messagesBySchema: MessagesService<Schema>
// @ts-expect-error -- the type argument must describe the values, not the schema
gossipBySchema.set('size', 'large')
// @ts-expect-error -- the type argument must describe the topics, not the schema
messagesBySchema.broadcast('size', 'large')
