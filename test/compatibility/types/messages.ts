// Checks that topics get their types from the schema or type argument passed to `createMessages`. Compiled by `npm run
// typecheck`, never run.
import { createGossip } from 'grapevine-rx'
import { createMessages, type Messages } from 'grapevine-rx/messages'
import type { MessagesService } from 'grapevine-rx/nestjs'
import * as t from 'io-ts'
import type { Observable } from 'rxjs'
import { z } from 'zod'
import type { Equal, Expect } from './expect.js'

interface Topics {
  chat: string
  reload: undefined
  price: { request: string; response: number }
  time: { request: undefined; response: number }
}

const gossip = createGossip({ cluster: 'shop', schema: { load: t.number } })

export const untyped = createMessages(gossip)
export const typed = createMessages<Topics>(gossip)
export const checked = createMessages(gossip, {
  schema: { chat: t.string, price: { request: z.string(), response: z.number() } },
})

export const price$ = checked.request('b', 'price', 'tea')
export const time$ = typed.requestAny('time')
typed.broadcast('reload')

export type Checks = [
  Expect<Equal<typeof untyped, Messages>>,
  Expect<Equal<typeof price$, Observable<number>>>,
  Expect<Equal<typeof time$, Observable<number>>>,
]

// @ts-expect-error a message topic doesn't accept requests
typed.request('b', 'chat', 'hello')
// @ts-expect-error a request topic doesn't accept messages
checked.broadcast('price', 'tea')
// @ts-expect-error the request needs a value
typed.request('b', 'price')
// @ts-expect-error the response must be a number
typed.answer('price', (sku) => sku)
// @ts-expect-error there is no such topic
typed.of$('rumor')

// Senders pass the schema's input type, and receivers get its output type.
const length = z.string().transform((text) => text.length)
const counted = createMessages(gossip, { schema: { chat: length, echo: { request: length, response: length } } })
counted.broadcast('chat', 'hello')
counted.answer('echo', (count) => count.toFixed())
export const count$ = counted.requestAny('echo', 'hello')
export type Transformed = Expect<Equal<typeof count$, Observable<number>>>
// @ts-expect-error senders must pass the input type, not the output type
counted.broadcast('chat', 5)

// The NestJS service takes the same type argument as `createMessages`.
export type Injected = Expect<Equal<MessagesService<Topics>, typeof typed>>
