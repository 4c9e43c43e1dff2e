// One node with counters, in its own process. `main.ts` calls its commands.
import { readFileSync } from 'node:fs'
import { createEntities, replicatedMemory } from '../../src/entities/index.js'
import { createGossip, type Gossip } from '../../src/index.js'
import { serve } from '../lib/commands.js'
import { median } from '../lib/report.js'
import { cpuMs, liveHeapBytes } from '../lib/usage.js'
import { loadClient } from '../messages/broker-clients.js'

export type System = 'backup' | 'no-wait' | 'redis'
type Add = (id: string, by: number) => Promise<number>
type Redis = new (port: number, host: string) => { incr(key: string): Promise<number> }

const host = '127.0.0.1'
const counter = {
  initial: 0,
  commands: { add: (count: number, by: number) => ({ state: count + by, reply: count + by }) },
}
const systems = {} as Record<System, Add>
let gossip: Gossip
let ids: () => AsyncIterable<string>
let longestTurnMs = 0

const inParallel = (width: number, work: () => Promise<void>) => Promise.all(Array.from({ length: width }, work))

/** The CPU time of the main thread, which other processes of the machine do not inflate. */
const threadMs = (): number => parseInt(readFileSync('/proc/thread-self/schedstat', 'utf8')) / 1e6

const commands = {
  /** Resolves with the address of the node. */
  async start(seeds: readonly string[], key: string, redisPort: number): Promise<string> {
    gossip = createGossip({ cluster: 'bench', host, port: 0, seeds, encryptionKeys: [key] })
    const [safe, fast] = [true, false].map((waitForBackup) =>
      createEntities(gossip, `counter-${waitForBackup}`, { ...counter, store: replicatedMemory({ waitForBackup }) }),
    )
    const redis = new (loadClient('ioredis') as Redis)(redisPort, host)
    systems.backup = (id, by) => safe!.dispatch(id, 'add', by)
    systems['no-wait'] = (id, by) => fast!.dispatch(id, 'add', by)
    ids = () => safe!.ids()
    systems.redis = (id) => redis.incr(id)
    await gossip.start()
    return `${host}:${gossip.address.port}`
  },
  /** Keeps `width` commands in flight for 10,000 ids. */
  async load(system: System, width: number, durationMs: number) {
    const startMs = performance.now()
    const waitsMs = [] as number[]
    let next = 0
    await inParallel(width, async () => {
      for (let atMs = performance.now(); atMs - startMs < durationMs;) {
        await systems[system](`key-${next++ % 10_000}`, 1)
        const nowMs = performance.now()
        waitsMs.push(nowMs - atMs)
        atMs = nowMs
      }
    })
    return { count: next, perSecond: (1000 * next) / (performance.now() - startMs), medianMs: median(waitsMs) }
  },
  /** Adds to every `step`th of `count` counters. Resolves with the sum of their replies. */
  async addToAll(system: System, count: number, by: number, step = 1): Promise<number> {
    let next = 0
    let total = 0
    await inParallel(1000, async () => {
      while (next < count) {
        next += step
        total = (await systems[system](`many-${next}`, by)) + total
      }
    })
    return total
  },
  async countIds(): Promise<number> {
    let count = 0
    for await (const id of ids()) if (id.startsWith('many-')) count += 1
    return count
  },
  watchTurns(): void {
    let lastMs = threadMs()
    setInterval(() => {
      const nowMs = threadMs()
      longestTurnMs = Math.max(longestTurnMs, nowMs - lastMs)
      lastMs = nowMs
    }, 1)
  },
  takeLongestTurnMs: (): number => {
    const takenMs = longestTurnMs
    longestTurnMs = 0
    return takenMs
  },
  ownedShards: (): number =>
    (gossip.namespace('entities').get('shards') as Record<string, { owned: number }> | undefined)?.['counter-true']
      ?.owned ?? 0,
  leave: () => gossip.leave(),
  cpuMs,
  liveHeapBytes,
}

export type Commands = typeof commands

serve(commands)
