// Compiled by `npm run typecheck`, never run: the commands of entities type their inputs, replies, timers and events.
import { createGossip, type Json } from 'grapevine-rx'
import { type CommandOutcome, type Commands, createEntities, type Entities, type ReplyOf } from 'grapevine-rx/entities'
import { memoryStore } from 'grapevine-rx/testing'
import * as t from 'io-ts'
import type { Observable } from 'rxjs'
import { z } from 'zod'
import type { Equal, Expect } from './expect.js'

const gossip = createGossip<{ load: number }>({ cluster: 'shop' })
const store = memoryStore()

interface Game {
  readonly players: readonly string[]
  readonly endsAtMs: number | null
}
const initial: Game = { players: [], endsAtMs: null }

export const games = createEntities(gossip, 'game', {
  store,
  initial,
  commands: {
    join: (game, player: string) => ({ state: { ...game, players: [...game.players, player] }, reply: 1 }),
    start: (game, _: undefined, { nowMs }) => ({ state: { ...game, endsAtMs: nowMs }, events: [{ kind: 'started' }] }),
    finish: (game) => ({ state: { ...game, endsAtMs: null }, events: [{ kind: 'won', player: game.players[0] }] }),
    remove: () => ({ delete: true }),
  },
  schema: { join: z.string() },
  timers: { finish: (game) => game.endsAtMs },
  onEvent: { started: () => undefined, won: ({ player }, { key }) => Promise.resolve(player?.concat(key)) },
  migrate: (stored) => ({ ...initial, ...stored }),
})

export const seat = games.dispatch('17', 'join', 'ada')
export const nothing = games.dispatch('17', 'start')
export const state = games.read('17')

const commands = {
  add: (count, by: number) => ({ state: count + by, events: [{ kind: 'added', by }] }),
  reset: () => ({ state: 0 }),
} satisfies Commands<number>
export const counters = createEntities(gossip, 'counter', {
  store,
  initial: 0,
  commands,
  schema: { add: t.number },
  onEvent: undefined,
})

export type Checks = [
  Expect<Equal<typeof seat, Promise<number>>>,
  Expect<Equal<typeof nothing, Promise<undefined>>>,
  Expect<Equal<typeof state, Promise<Game | undefined>>>,
  Expect<Equal<typeof counters, Entities<number, typeof commands, { add: t.NumberC }>>>,
]

const counter = { store, initial: 0, commands, onEvent: undefined }
createEntities(gossip, 'x', counter)

// A handler may ship one release before its events.
createEntities(gossip, 'x', {
  store,
  initial: 0,
  commands,
  onEvent: { added: ({ by }) => by + 1, later: () => undefined },
})

// @ts-expect-error -- there is no such command
void games.dispatch('17', 'leave')
// @ts-expect-error -- the input is missing
void games.dispatch('17', 'join')
// @ts-expect-error -- the input has another type
void games.dispatch('17', 'join', 7)
// @ts-expect-error -- the command has no input
void games.dispatch('17', 'remove', 7)
// @ts-expect-error -- the state has another type
createEntities(gossip, 'x', { store, initial: 0, commands: { add: () => ({ state: 'one' }) } })
// @ts-expect-error -- a command returns an outcome, and not the bare state
createEntities(gossip, 'x', { store, initial: 0, commands: { add: (count) => count + 1 } })
// @ts-expect-error -- a command is synchronous
createEntities(gossip, 'x', { store, initial: 0, commands: { add: () => Promise.resolve({}) } })
// @ts-expect-error -- a timer cannot give its command an input
createEntities(gossip, 'x', { ...counter, timers: { add: () => null } })
// @ts-expect-error -- a timer is a time
createEntities(gossip, 'x', { ...counter, timers: { reset: () => 'tomorrow' } })
// @ts-expect-error -- an event lacks its handler
createEntities(gossip, 'x', { store, initial: 0, commands, onEvent: { aded: () => undefined } })
// @ts-expect-error -- the schema gives another type than the command takes
createEntities(gossip, 'x', { ...counter, schema: { add: z.string() } })
// @ts-expect-error -- a migration is synchronous
createEntities(gossip, 'x', { ...counter, migrate: (stored) => Promise.resolve(stored) })
// @ts-expect-error -- the store is missing
createEntities(gossip, 'x', { initial: 0, commands: {} })
// @ts-expect-error -- all handlers are missing
createEntities(gossip, 'x', { store, initial: 0, commands })
// @ts-expect-error -- the same for a command whose types are inferred
createEntities(gossip, 'x', { store, initial: 0, commands: { add: (n) => ({ events: [{ kind: 'added', n }] }) } })
// @ts-expect-error -- the property is called "events"
createEntities(gossip, 'x', { store, initial: 0, commands: { add: (state) => ({ state, event: [{ kind: 'a' }] }) } })
// @ts-expect-error -- a Date is not JSON
createEntities(gossip, 'x', { store, initial: { items: [] as { at: Date | null }[] }, commands: {} })
// @ts-expect-error -- the schema names no command
createEntities(gossip, 'x', { ...counter, schema: { ad: z.number() } })
// @ts-expect-error -- there is no such option
createEntities(gossip, 'x', { ...counter, idle: 1 })

// Recursive, unknown, optional and branded parts are valid in a state.
declare const tree: { data: Json; more?: unknown; id: string & { brand: 'id' }; children: (typeof tree)[] }
createEntities(gossip, 'x', { store, initial: tree, commands: {} })

// `as` keeps a union whole, and a schema types the input on both sides.
type Order = { status: 'new' } | { status: 'paid'; cents: number }
const schema = { pay: z.object({ cents: z.string().transform(Number), tip: z.number().default(0) }) }
const orders = createEntities(gossip, 'order', {
  store,
  // eslint-disable-next-line @typescript-eslint/no-unnecessary-type-assertion -- the type of the state is inferred from it
  initial: { status: 'new' } as Order,
  schema,
  commands: {
    pay: (_, { cents, tip }) => ({ state: { status: 'paid', cents }, reply: cents + tip }),
    refund: (order) => (order.status === 'paid' ? { state: { status: 'new' }, reply: order.cents } : {}),
  },
})
export const total = orders.dispatch('1', 'pay', { cents: '5' }, { timeoutMs: 100 })
export const refund = orders.dispatch('1', 'refund', undefined, { signal: AbortSignal.abort() })
export const order$ = orders.state$('1')
// @ts-expect-error -- the caller passes the input of the schema, not its output
void orders.dispatch('1', 'pay', { cents: 5 })

const orderCommands = { pay: (_, { cents }) => ({ state: { status: 'paid', cents } }) } satisfies Commands<
  Order,
  typeof schema
>
export const named: Entities<Order, typeof orderCommands, typeof schema> = createEntities(gossip, 'order', {
  store,
  initial: { status: 'new' },
  schema,
  commands: orderCommands,
})

export type OrderChecks = [
  Expect<Equal<typeof total, Promise<number>>>,
  Expect<Equal<typeof refund, Promise<number | undefined>>>,
  Expect<Equal<typeof order$, Observable<Order | undefined>>>,
]

export const payments = createEntities(gossip, 'order', {
  store,
  initial: 0,
  commands: {
    place: () => ({ events: [{ kind: 'charge', cents: 1 }] }),
    paid: (_, cents: number) => ({ state: cents, reply: cents }),
  },
  onEvent: {
    charge: async ({ cents }, { id, dispatch }) => {
      // @ts-expect-error -- the dispatch of a handler checks the input
      await dispatch(id, 'paid', 'all')
      return (await dispatch(id, 'paid', cents)).toFixed()
    },
  },
})
export const unpaid: AsyncIterable<{ event: { cents: number } | undefined }> = payments.deadLetters.list()

// A user can name the result of a command, and its reply.
export const buy = (sold: number) => ({ state: sold + 1, reply: { seat: sold + 1 } }) satisfies CommandOutcome<number>
export type NamedReply = Expect<Equal<ReplyOf<typeof buy>, { seat: number }>>
