import type { Gossip } from 'grapevine-rx'
import { type Commands, createEntities, Refusal, replicatedMemory, type ReplicatedMemory } from 'grapevine-rx/entities'
import { type Store, postgresStore } from 'grapevine-rx/storage'
import pg from 'pg'
import { note, patientMs, type Setting, watchedId } from './setting.js'

export type CounterType = 'backed-up' | 'stored'

interface Counter {
  readonly count: number
  readonly alarm: { readonly atMs: number; readonly label: string } | null
  /** With a long text, the changes travel as patches. */
  readonly text: string
}

const initial: Counter = { count: 0, alarm: null, text: '' }

const commands = {
  add: (counter) => ({ state: { ...counter, count: counter.count + 1 }, reply: counter.count + 1 }),
  enlarge: (counter) => ({ state: { ...counter, text: Array.from({ length: 1000 }, (_, i) => i).join() } }),
  arm: (counter, label: string, { nowMs }) => ({ state: { ...counter, alarm: { atMs: nowMs + 1000, label } } }),
  ring: (counter) => ({
    state: { ...counter, alarm: null },
    events: [{ kind: 'rung' as const, label: counter.alarm?.label }],
  }),
  remove: () => ({ delete: true }),
  refuse: () => {
    throw new Refusal('REFUSED')
  },
} satisfies Commands<Counter>

const createCounters = (gossip: Gossip, type: CounterType, store: Store | ReplicatedMemory) => {
  const counters = createEntities(gossip, type, {
    initial,
    commands,
    timers: { ring: ({ alarm }) => alarm?.atMs },
    onEvent: { rung: ({ label }, { id, key }) => note(`event of ${type}`, { id, label, key }) },
    store,
    timeoutMs: patientMs,
  })
  counters.state$(watchedId).subscribe(({ count } = initial) => note(`state of ${type}`, count))
  return counters
}

export const useEntities = async (gossip: Gossip, { connectionString }: Setting) => {
  const store = postgresStore(new pg.Pool({ connectionString, max: 3 }))
  const byType = {
    'backed-up': createCounters(gossip, 'backed-up', replicatedMemory()),
    stored: createCounters(gossip, 'stored', store),
  }
  await Promise.all(Object.values(byType).map((counters) => counters.ready()))
  return {
    /** Resolves with the reply for each id, or the code of its refusal. */
    dispatch: (type: CounterType, ids: readonly string[], name: keyof typeof commands, label?: string) =>
      Promise.all(ids.map((id) => byType[type].dispatch(id, name as 'arm', label as string).catch(codeOfRefusal))),
    readCounts: (type: CounterType, ids: readonly string[]) =>
      Promise.all(ids.map(async (id) => (await byType[type].read(id))?.count)),
    entityIds: async (type: CounterType) => {
      const ids: string[] = []
      for await (const id of byType[type].ids()) ids.push(id)
      return ids
    },
  }
}

const codeOfRefusal = (error: unknown): unknown => {
  if (error instanceof Refusal) return error.code
  throw error
}
