// A child process that loads the package from a given checkout. `scenarios.ts` calls its commands.
import { once } from 'node:events'
import { existsSync, readFileSync } from 'node:fs'
import { createServer } from 'node:http'
import { createRequire } from 'node:module'
import type { AddressInfo } from 'node:net'
import { resolve } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import type * as Library from '../../src/gossip/index.js'
import type * as Jobs from '../../src/features/jobs/index.js'
import type * as Presences from '../../src/features/presence/index.js'
import type * as Maps from '../../src/features/shared-map/index.js'
import type * as Testing from '../../src/tools/testing/index.js'
import { serve } from '../lib/commands.js'
import { cpuMs } from '../lib/usage.js'
import { loadClient } from '../messages/broker-clients.js'

const [checkout = '.', entriesText] = process.argv.slice(2)
const entries = Number(entriesText)
const host = '127.0.0.1'
const require = createRequire(resolve(checkout, 'package.json'))
const library = () => require('grapevine-rx') as typeof Library

const redisClass = () =>
  loadClient('ioredis') as new (options: object) => {
    hset(key: string, ...pairs: string[]): Promise<unknown>
    hscanStream(key: string, options: object): AsyncIterable<string[]>
  }

/** The source of the main thread's CPU time on Linux. Elsewhere we use the process's, which includes V8's threads. */
const schedstat = '/proc/thread-self/schedstat'
const threadMs = existsSync(schedstat) ? () => parseInt(readFileSync(schedstat, 'utf8')) / 1e6 : cpuMs
const timedMs = (work: () => unknown): number => {
  const startMs = threadMs()
  work()
  return threadMs() - startMs
}
const heapBytes = (): number => {
  globalThis.gc!()
  globalThis.gc!()
  return process.memoryUsage().heapUsed
}

const range = (length: number): number[] => Array.from({ length }, (_, i) => i)
const userOf = (i: number): string => `user-${1e6 + i}`
const roomOf = (i: number): string => (i % 2 ? 'lobby' : `room:${i % 10_000}`)
const valueOf = (i: number) => ({ plan: 'pro', seats: i % 50, region: 'eu-west', flags: ['a', 'b'], at: 1.79e12 + i })

const until = async (isDone: () => boolean): Promise<void> => {
  while (!isDone()) await sleep(5)
}
const writeAll = async (write: (i: number) => unknown): Promise<void> => {
  for (let i = 0; i < entries; i++) {
    write(i)
    if (i % 500 === 499) await sleep(1)
  }
}
const simulate = (size: number) => {
  const cluster = new (require('grapevine-rx/testing') as typeof Testing).SimulatedCluster({ link: { latencyMs: 1 } })
  const [gossip, ...others] = cluster.startMany(range(size).map((i) => `pod-${i}`))
  cluster.runUntil(() => gossip!.owners('key').length === size, 30_000)
  return { cluster, gossip: gossip!, names: [gossip!, ...others].map(({ name }) => name) }
}

let gossip: Library.Gossip<Library.AnyValues>
let presence: Presences.Presence | undefined
let map: Maps.SharedMap | undefined
const mirror = new Map<string, Map<string, unknown>>()
/** How many entries of each kind this process holds. */
const held = { presence: 0, map: 0, values: 0, family: 0 }
let stallMs = 0
let calmTicks = 0

export interface Setup {
  readonly name?: string
  readonly seeds?: readonly string[]
  readonly uses: readonly (keyof typeof held)[]
  /** The file in which to save the shared map. */
  readonly file?: string
  /**
   * Uses the default pause tolerance. Otherwise it's 10 s, which prevents false failures on a busy machine but delays
   * detecting a stopped process.
   */
  readonly detectsQuickly?: boolean
}

const commands = {
  load: (...names: string[]) => names.forEach((name) => void require(name)),
  heapBytes,
  cpuMs,

  /**
   * Starts tracking stalls, measured as the main thread's CPU time between two ticks of a 5 ms timer. A stall holds up
   * any pending request.
   */
  watchStalls(): void {
    let lastMs = threadMs()
    setInterval(() => {
      const ms = threadMs() - lastMs
      lastMs += ms
      stallMs = Math.max(stallMs, ms)
      calmTicks = ms > 8 ? 0 : calmTicks + 1
    }, 5)
  },
  /** Returns the longest stall since the last call. */
  async takeStallMs(): Promise<number> {
    await sleep(20)
    const longestMs = stallMs
    stallMs = 0
    return longestMs
  },
  /** Waits for 200 consecutive ticks with no significant work. */
  async calm(): Promise<void> {
    calmTicks = 0
    await until(() => calmTicks >= 200)
  },
  holds: (kind: keyof typeof held, count: number) => until(() => held[kind] === count),

  /** Starts the node, and resolves to its address once it has joined. */
  async start({ seeds = [], name = `n${seeds.length}`, uses, file, detectsQuickly = false }: Setup): Promise<string> {
    gossip = library().createGossip({
      ...{ cluster: 'host', host, port: 0, seeds, encryptionKeys: [Buffer.alloc(32, 7).toString('base64')] },
      ...(detectsQuickly ? {} : { pauseToleranceMs: 10_000 }),
      name,
      limits: { maxKeysPerPeer: 400_000 }, // older checkouts store map entries as node keys
      tuning: { tombstoneGraceMs: 1000 },
    })
    if (uses.includes('presence')) {
      presence = (require('grapevine-rx/presence') as typeof Presences).createPresence(gossip)
      presence.list$('lobby').subscribe(({ size }) => {
        held.presence = 2 * size
      })
    }
    if (uses.includes('map')) {
      map = (require('grapevine-rx/shared-map') as typeof Maps).createSharedMap(gossip, 'map', { file })
      map.changes$.subscribe(({ previous }) => {
        held.map += Number(previous === undefined)
      })
    }
    if (uses.includes('values')) {
      gossip.updates$.subscribe(({ kind, previous }) => {
        held.values += kind === 'set' ? Number(!previous) : -1
      })
    }
    await gossip.start()
    await gossip.joined()
    await map?.ready()
    return `${host}:${gossip.address.port}`
  },
  fillPresence: () => writeAll((i) => presence!.track(roomOf(i), userOf(i), { device: 'phone' })),
  fillMap: () => writeAll((i) => map!.set(userOf(i), valueOf(i))),
  fillValues: (expiresAt?: number) => writeAll((i) => gossip.set(userOf(i), valueOf(i), expiresAt)),
  watchFamily(): void {
    gossip.family$('user-*').subscribe(({ size }) => {
      held.family = size
    })
  },
  /**
   * Creates a tombstone and waits for it to be collected. Nodes that join later then need a resync to copy this one, as
   * they would in a long-running cluster.
   */
  async collectTombstone(): Promise<void> {
    gossip.set('deleted', true)
    gossip.delete('deleted')
    await sleep(2200)
  },
  async saveMap(): Promise<void> {
    map!.set(userOf(0), Math.random())
    await map!.replicated({ peers: 0, timeoutMs: 50_000 })
  },
  /** Serializes a feed's snapshot of the lobby and the map, as if sending it to a browser. */
  async sendFeed(): Promise<void> {
    let unsent = (presence ? entries / 2 : 0) + (map ? entries : 0)
    const feed = library()
      .clusterFeed(gossip, {
        maps: map && { map: { from: map, keys: () => true } },
        presence: presence && { from: presence, url: '?topic=lobby', allow: () => true, select: (meta) => meta },
      })
      .subscribe((message) => {
        JSON.stringify(message)
        for (const { set } of [...(message.maps ?? []), ...(message.presence ?? [])]) unsent -= set.length
      })
    await until(() => unsent <= 0)
    feed.unsubscribe()
  },

  /** Starts a trivial HTTP server, and resolves to its port. */
  async serveHttp(): Promise<number> {
    const server = createServer((_, response) => response.end('ok')).listen(0, host)
    await once(server, 'listening')
    return (server.address() as AddressInfo).port
  },

  loadRedis: () => void redisClass(),
  async fillRedis(port: number): Promise<void> {
    const redis = new (redisClass())({ host, port })
    const pairOf = (i: number): string[] => [`${roomOf(i)} ${userOf(i)}`, '{"device":"phone"}']
    for (let i = 0; i < entries; i += 1000) await redis.hset('hash', ...range(1000).flatMap((j) => pairOf(i + j)))
  },
  /** Copies the Redis hash into one map per room, as a process that mirrors Redis would on startup. */
  async mirrorRedis(port: number): Promise<void> {
    const redis = new (redisClass())({ host, port })
    for await (const flat of redis.hscanStream('hash', { count: 1000 })) {
      for (let i = 0; i < flat.length; i += 2) {
        const [room = '', id = ''] = flat[i]!.split(' ')
        mirror.set(room, (mirror.get(room) ?? new Map<string, unknown>()).set(id, JSON.parse(flat[i + 1]!)))
      }
    }
  },

  /** Returns the heap bytes per schedule, after 1,000 schedules have each been checked once. */
  scheduleBytes(expressions: number): number {
    const { cluster, gossip } = simulate(1)
    const jobs = (require('grapevine-rx/jobs') as typeof Jobs).createJobs(gossip)
    const beforeBytes = heapBytes()
    for (const i of range(1000)) {
      const minute = i % expressions
      jobs.schedule(`tenant-${i}`, `${minute % 60} ${3 + Math.floor(minute / 60)} * * *`, () => undefined)
    }
    cluster.advanceBy(200)
    return (heapBytes() - beforeBytes) / 1000
  },

  /** Times `owner()` with 100 nodes, and compares it with a bare rendezvous hash over a prebuilt list of names. */
  ownerUs() {
    const { gossip, names } = simulate(100)
    const keys = range(10_000).map((i) => `tenant-${i}`)
    const hash = (value: number, text: string): number => {
      for (let i = 0; i < text.length; i++) value = Math.imul(value ^ text.charCodeAt(i), 0x01000193)
      return value
    }
    const bareOwner = (key: string): string => {
      const keyHash = hash(0x811c9dc5, key)
      let best = ''
      let bestScore = -1
      for (const name of names) {
        const score = Math.imul(hash(keyHash, name), 0x85ebca6b) >>> 0
        if (score <= bestScore) continue
        best = name
        bestScore = score
      }
      return best
    }
    const microseconds = (ownerOf: (key: string) => unknown): number => {
      keys.forEach(ownerOf) // warm-up
      return timedMs(() => range(5).map(() => keys.map(ownerOf))) / 50
    }
    return { ownerUs: microseconds((key) => gossip.owner(key)), bareOwnerUs: microseconds(bareOwner) }
  },
}

export type Commands = typeof commands

serve(commands)
