import type { Gossip } from 'grapevine-rx'
import { type Commands, createEntities, Refusal } from 'grapevine-rx/entities'
import { postgresStore } from 'grapevine-rx/storage'
import pg from 'pg'
import { note, patientMs, type Setting, watchedId } from './setting.js'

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

export const useEntities = async (gossip: Gossip, { connectionString }: Setting) => {
  const store = postgresStore(new pg.Pool({ connectionString, max: 3 }))
  const counters = createEntities(gossip, 'counter', {
    initial,
    commands,
    timers: { ring: ({ alarm }) => alarm?.atMs },
    onEvent: { rung: ({ label }, { id, key }) => note('entity event', { id, label, key }) },
    store,
    timeoutMs: patientMs,
  })
  counters.state$(watchedId).subscribe(({ count } = initial) => note('entity state', count))
  await counters.ready()
  return {
    /** Resolves with the reply for each id, or the code of its refusal. */
    dispatch: (ids: readonly string[], name: keyof typeof commands, label?: string) =>
      Promise.all(ids.map((id) => counters.dispatch(id, name as 'arm', label as string).catch(codeOfRefusal))),
    readCounts: (ids: readonly string[]) => Promise.all(ids.map(async (id) => (await counters.read(id))?.count)),
    entityIds: async () => {
      const ids: string[] = []
      for await (const id of counters.ids()) ids.push(id)
      return ids
    },
  }
}

const codeOfRefusal = (error: unknown): unknown => {
  if (error instanceof Refusal) return error.code
  throw error
}
