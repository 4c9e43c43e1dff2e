// Each function sets up one feature and returns the actions that the test uses to drive it.
import type { Gossip } from 'grapevine-rx'
import type { Jobs } from 'grapevine-rx/jobs'
import type { Messages } from 'grapevine-rx/messages'
import type { Presence } from 'grapevine-rx/presence'
import { createSharedMap } from 'grapevine-rx/shared-map'
import { postgresStore } from 'grapevine-rx/storage'
import pg from 'pg'
import { firstValueFrom, of, toArray } from 'rxjs'
import { note, patientMs, type Setting } from './setting.js'

export const useValues = (gossip: Gossip) => ({
  setValue: (value: string) => gossip.set('value', value),
  values: () => [...gossip.members.keys()].map((member) => gossip.value(member, 'value')),
  owners: (keys: readonly string[]) => keys.map((key) => gossip.owner(key)),
})

export const useMessages = async (gossip: Gossip, messages: Messages) => {
  messages.of$<Buffer>('news').subscribe(({ value }) => note('message', String(value)))
  messages.answer('name', () => gossip.name)
  messages.answerStream('letters', (word: string) => of(...word.split('')))
  await messages.ready()
  return {
    broadcast: (text: string) => messages.broadcast('news', Buffer.from(text), { includeSelf: true }),
    askName: (peer: string) => firstValueFrom(messages.request(peer, 'name', null, { timeoutMs: patientMs })),
    askLetters: (peer: string, word: string) => firstValueFrom(messages.stream(peer, 'letters', word).pipe(toArray())),
  }
}

export const usePresence = (gossip: Gossip, presence: Presence) => {
  const tracked = presence.track('lobby', gossip.name, null)
  return {
    setPresence: (meta: string) => tracked.update(meta),
    presence: () => presence.list('lobby').items.flatMap(({ metas }) => metas),
  }
}

/** Where a map persists its entries. */
export type Storage = 'file' | 'store'

export const useMaps = async (gossip: Gossip, { name, file, connectionString }: Setting) => {
  const shared = createSharedMap(gossip, 'shared')
  // No other process has these maps, so a replacement process can only get their entries from the file or the store.
  const store = postgresStore(new pg.Pool({ connectionString, max: 3 }))
  const own = {
    file: createSharedMap(gossip, `own-${name}`, { file }),
    store: createSharedMap(gossip, `stored-${name}`, { store }),
  }
  await Promise.all([shared.ready(), own.file.ready(), own.store.ready()])
  return {
    setInMap: (key: string) => shared.set(key, true, { ttlMs: 3_600_000 }),
    deleteInMap: (key: string) => shared.delete(key),
    mapKeys: () => [...shared.keys()],
    setInOwnMap: (storage: Storage, key: string) => own[storage].set(key, true),
    ownMapKeys: (storage: Storage) => [...own[storage].keys()],
  }
}

export const useJobs = (jobs: Jobs) => {
  jobs.schedule('tick', '* * * * * *', ({ id }) => note('scheduled run', id))
  return { runOnce: (name: string) => jobs.once(name, () => note('single run', name)) }
}
