// Checks each feature's guarantees during a deploy. The checks remember what they wrote, so a later stage can detect
// data that the deploy lost.
import { io, type Socket } from 'socket.io-client'
import { until } from '../../support/polling.js'
import type { Storage } from './application/features.js'
import { type Fleet, names } from './fleet.js'
import type { Replica } from './replica.js'

/** Exercises one feature. Its methods reject if the feature violates a guarantee. */
export interface Check {
  /** Runs while the named process is leaving. */
  duringLeave?(name: string): Promise<unknown>
  /** Runs once all three processes are up. `stage` is unique to each call. */
  atRest(stage: string): Promise<unknown>
  close?(): void
}

/** Polls an assertion until it passes. On timeout, throws its last error so that the diff is shown. */
const eventually = (assert: () => unknown): Promise<void> => {
  let lastError: unknown
  const passes = async (): Promise<boolean> => {
    try {
      await assert()
      return true
    } catch (error) {
      lastError = error
      return false
    }
  }
  return until(passes, { timeoutMs: 30_000, intervalMs: 100, error: () => lastError })
}

const expectSameItems = (actual: readonly unknown[], expected: readonly unknown[]): void =>
  expect(actual.toSorted()).toEqual(expected.toSorted())

/** Returns the strings that the processes send in a stage, one per process. */
const textsOf = (stage: string): string[] => names.map((name) => textOf(stage, { name }))
const textOf = (stage: string, { name }: { readonly name: string }): string => `${stage}/${name}`
const inStage = (stage: string, texts: readonly string[]): string[] =>
  texts.filter((text) => text.startsWith(`${stage}/`))

/** Enough keys for each process to own some of them. */
const keys = Array.from({ length: 30 }, (_, i) => `key-${i}`)

/** Builds a check in which every process sends a string, and must then see every process's string exactly once. */
const spreading = (
  fleet: Fleet,
  send: (replica: Replica, text: string) => Promise<unknown>,
  read: (replica: Replica) => readonly unknown[] | Promise<readonly unknown[]>,
): Check => ({
  async atRest(stage) {
    await fleet.each((replica) => send(replica, textOf(stage, replica)))
    await fleet.each((replica) =>
      eventually(async () => expectSameItems(inStage(stage, (await read(replica)).map(String)), textsOf(stage))),
    )
  },
})

const owners = (fleet: Fleet): Check => ({
  atRest: () =>
    eventually(async () => {
      const [first, ...others] = await fleet.each((replica) => replica.call('owners', keys))
      expect(others).toEqual([first, first])
    }),
})

const requests = (fleet: Fleet): Check => ({
  atRest: () =>
    fleet.each(async (replica) => {
      for (const peer of names) {
        expect(await replica.call('askName', peer)).toBe(peer)
        expect(await replica.call('askLetters', peer, 'hi')).toEqual(['h', 'i'])
      }
    }),
})

const sharedMap = (fleet: Fleet): Check => {
  const expected = new Set<string>()
  return {
    async atRest(stage) {
      const [oldest] = expected
      if (oldest !== undefined) {
        expected.delete(oldest)
        await fleet.running.at(-1)!.call('deleteInMap', oldest)
      }
      for (const text of textsOf(stage)) expected.add(text)
      await fleet.each((replica) => replica.call('setInMap', textOf(stage, replica)))
      await fleet.each((replica) =>
        eventually(async () => expectSameItems(await replica.call('mapKeys'), [...expected])),
      )
    },
  }
}

const ownMap = (fleet: Fleet, storage: Storage): Check => {
  const stages: string[] = []
  return {
    async atRest(stage) {
      await fleet.each(async (replica) => {
        expectSameItems(await replica.call('ownMapKeys', storage), stages)
        await replica.call('setInOwnMap', storage, stage)
      })
      stages.push(stage)
    },
  }
}

const jobs = (fleet: Fleet): Check => {
  const singles: string[] = []
  return {
    async atRest(stage) {
      // Run the job on the newest process first, so that each build writes records for the other build to read.
      singles.push(stage)
      await fleet.running.at(-1)!.call('runOnce', stage)
      await fleet.each((replica) => Promise.all(singles.map((name) => replica.call('runOnce', name))))
      expectSameItems(fleet.noted('single run'), singles)
      const before = fleet.noted('scheduled run').length
      await eventually(() => expect(fleet.noted('scheduled run').length).toBeGreaterThan(before))
      expectSameItems(fleet.noted('scheduled run'), [...new Set(fleet.noted('scheduled run'))])
    },
  }
}

const rateLimits = (fleet: Fleet): Check => {
  const clients = keys.slice(0, 10)
  let hits = 0
  return {
    async atRest() {
      for (const replica of fleet.running) {
        hits += 1
        expect(await replica.call('hit', clients)).toEqual(clients.map(() => ({ fixed: hits, sliding: hits })))
      }
    },
  }
}

/**
 * Builds a check with one client per process. When a process is replaced, its client reconnects to the replacement and
 * must receive the events that it missed.
 */
const socketIo = (fleet: Fleet): Check => {
  const clients = new Map<string, { readonly socket: Socket; readonly news: string[] }>()
  const sent: string[] = []

  const connect = async (name: string): Promise<void> => {
    const url = `http://127.0.0.1:${fleet.portsOf(name).http}`
    const client = clients.get(name) ?? {
      socket: io(url, { transports: ['websocket'], reconnection: false, autoConnect: false, forceNew: true }),
      news: [] as string[],
    }
    const { socket, news } = client
    if (socket.connected) return
    const isReturning = clients.has(name)
    clients.set(name, client)
    socket.off().on('news', (text: string) => news.push(text))
    socket.on('name', (answer: (name: string) => void) => answer(name))
    await new Promise((resolve, reject) => socket.once('welcome', resolve).once('connect_error', reject).connect())
    expect({ name, isRecovered: socket.recovered }).toEqual({ name, isRecovered: isReturning })
  }

  const emitEverywhere = (stage: string): Promise<unknown> =>
    fleet.each((replica) => {
      sent.push(textOf(stage, replica))
      return replica.call('emitToClients', textOf(stage, replica))
    })

  return {
    async duringLeave(name) {
      await eventually(() => expect(clients.get(name)!.socket.connected).toBe(false))
      await emitEverywhere(`missed-${sent.length}`)
    },
    async atRest(stage) {
      await Promise.all(names.map(connect))
      await emitEverywhere(stage)
      for (const { news } of clients.values()) await eventually(() => expectSameItems(news, sent))
      await fleet.each(async (replica) => {
        expect(await replica.call('countSockets')).toBe(names.length)
        expectSameItems((await replica.call('askClients')) as string[], names)
      })
    },
    close() {
      for (const { socket } of clients.values()) socket.disconnect()
    },
  }
}

const nestCalls = (fleet: Fleet): Check => ({
  async atRest(stage) {
    await fleet.each(async (replica) => {
      for (const text of keys.slice(0, 6)) expect(await replica.call('callNest', text)).toBe(text.toUpperCase())
      await replica.call('emitInNest', 'task', textOf(stage, replica))
    })
    await eventually(() => expectSameItems(inStage(stage, fleet.noted('Nest task')), textsOf(stage)))
  },
})

/** Returns the checks whose data survives a restart of the whole cluster. */
export const storageChecksOf = (fleet: Fleet): Readonly<Record<string, Check>> => ({
  'file of a map': ownMap(fleet, 'file'),
  'store of a map': ownMap(fleet, 'store'),
})

/** Returns all the checks, keyed by feature name. */
export const checksOf = (fleet: Fleet): Readonly<Record<string, Check>> => ({
  values: spreading(
    fleet,
    (replica, text) => replica.call('setValue', text),
    (replica) => replica.call('values'),
  ),
  owners: owners(fleet),
  broadcasts: spreading(
    fleet,
    (replica, text) => replica.call('broadcast', text),
    (replica) => replica.noted('message'),
  ),
  requests: requests(fleet),
  presence: spreading(
    fleet,
    (replica, text) => replica.call('setPresence', text),
    (replica) => replica.call('presence'),
  ),
  'shared map': sharedMap(fleet),
  ...storageChecksOf(fleet),
  jobs: jobs(fleet),
  'rate limits': rateLimits(fleet),
  'Socket.IO': socketIo(fleet),
  'NestJS calls': nestCalls(fleet),
  'NestJS events': spreading(
    fleet,
    (replica, text) => replica.call('emitInNest', 'news', text),
    (replica) => replica.noted('Nest event'),
  ),
  GraphQL: spreading(
    fleet,
    (replica, text) => replica.call('publish', text),
    (replica) => replica.noted('GraphQL event'),
  ),
  'Next.js': spreading(
    fleet,
    (replica, text) => replica.call('revalidate', text),
    (replica) => replica.noted('Next tag'),
  ),
})
