// Compiled by `npm run typecheck`, never run: the commands of entities type their inputs, replies, timers and events.
import { createGossip } from 'grapevine-rx'
import { type Commands, createEntities, type Entities, replicatedMemory } from 'grapevine-rx/entities'
import * as t from 'io-ts'
import { z } from 'zod'
import type { Equal, Expect } from './expect.js'

const gossip = createGossip<{ load: number }>({ cluster: 'shop' })
const store = replicatedMemory()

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
  schemas: { join: z.string() },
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
export const counters = createEntities(gossip, 'counter', { store, initial: 0, commands, schemas: { add: t.number } })

export type Checks = [
  Expect<Equal<typeof seat, Promise<number>>>,
  Expect<Equal<typeof nothing, Promise<undefined>>>,
  Expect<Equal<typeof state, Promise<Game | undefined>>>,
  Expect<Equal<typeof counters, Entities<number, typeof commands>>>,
]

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
createEntities(gossip, 'x', { store, initial: 0, commands, timers: { add: () => null } })
// @ts-expect-error -- a timer is a time
createEntities(gossip, 'x', { store, initial: 0, commands, timers: { reset: () => new Date() } })
// @ts-expect-error -- an event lacks its handler
createEntities(gossip, 'x', { store, initial: 0, commands, onEvent: { aded: () => undefined } })
// @ts-expect-error -- the schema gives another type than the command takes
createEntities(gossip, 'x', { store, initial: 0, commands, schemas: { add: z.string() } })
// @ts-expect-error -- a migration is synchronous
createEntities(gossip, 'x', { store, initial: 0, commands, migrate: (stored) => Promise.resolve(stored) })
