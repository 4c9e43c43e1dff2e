// One node with a presence, in its own process. `main.ts` calls its commands.
import { monitorEventLoopDelay } from 'node:perf_hooks'
import { setImmediate } from 'node:timers/promises'
import { filter, firstValueFrom, merge } from 'rxjs'
import { z } from 'zod'
import { createGossip, type Gossip } from '../../src/index.js'
import { createPresence, type Presence, type Tracked } from '../../src/presence/index.js'
import { cpuMs, liveHeapBytes } from '../lib/usage.js'
import { serve } from '../messages/processes.js'

/** All processes of a machine share this clock. */
const nowMs = (): number => Number(process.hrtime.bigint()) / 1e6

const schema = z.object({ device: z.string(), typing: z.boolean(), sinceUs: z.number() })
type Meta = z.infer<typeof schema>
const newMeta = (): Meta => ({ device: 'mobile', typing: false, sinceUs: Math.round(nowMs() * 1000) })

let gossip: Gossip
let presence: Presence<Meta>
/** The first is the lobby, which has a sixth of the entries. The others have about ten each. */
let rooms: readonly string[]
/** This node's entries. A new one replaces the oldest. */
let own: { readonly tracked: Tracked<Meta>; readonly sinceUs: number }[]
let serial = 0
let isChurning = false
const latenciesMs: number[] = []
const failedPeers: string[] = []
const delays = monitorEventLoopDelay()

const replaceOldest = (): void => {
  const [i, meta] = [serial++, newMeta()]
  const room = rooms[i % 6 === 0 ? 0 : 1 + ((Math.floor(i / 6) * 5 + (i % 6)) % (rooms.length - 1))]!
  own[i % own.length]?.tracked.unsubscribe()
  own[i % own.length] = { tracked: presence.track(room, `user-${gossip.name}-${1e7 + i}`, meta), sinceUs: meta.sinceUs }
}

const checksumOf = (metas: readonly { readonly sinceUs: number }[]): number =>
  metas.reduce((total, { sinceUs }) => total + (sinceUs % 1e9), 0)

const commands = {
  /** Resolves to the address of the node. */
  async start(name: string, seeds: readonly string[], entries: number): Promise<string> {
    rooms = Array.from({ length: 1 + entries / 12 }, (_, i) => `room:${i}`)
    gossip = createGossip({ cluster: 'presence', name, seeds })
    presence = createPresence(gossip, { schema })
    gossip.failures$.subscribe(({ peer }) => failedPeers.push(peer))
    await gossip.start()
    return `127.0.0.1:${gossip.address.port}`
  },
  /** Tracks a thousand entries in each turn of the event loop, as a server whose clients all connect at once. */
  async fill(count: number): Promise<void> {
    own = new Array<(typeof own)[number]>(count)
    while (serial < count) {
      replaceOldest()
      if (serial % 1000 === 0) await setImmediate()
    }
  },
  listedCount: () => rooms.reduce((count, room) => count + presence.list(room).size, 0),
  /** Begins to replace entries, and to follow the lobby and a thousand small rooms. */
  startChurn(joinsPerSecond: number): void {
    const followed = rooms.slice(0, 1001)
    const startMs = nowMs()
    merge(...followed.map((room) => presence.list$(room))).subscribe()
    merge(...followed.map((room) => presence.changes$(room))).subscribe(({ kind, peer, meta }) => {
      const sinceMs = meta.sinceUs / 1000
      if (kind === 'joined' && peer !== gossip.name && sinceMs > startMs) latenciesMs.push(nowMs() - sinceMs)
    })
    delays.enable()
    isChurning = true
    const [firstSerial, firstMs] = [serial, nowMs()]
    setInterval(() => {
      while (isChurning && serial - firstSerial < ((nowMs() - firstMs) * joinsPerSecond) / 1000) replaceOldest()
    }, 10)
  },
  stopChurn: () => void (isChurning = false),
  /** Resolves to the time at which the entries of a peer leave the lobby after its failure. */
  async untilGone(peer: string): Promise<number> {
    const hasFailed = () => gossip.peers.get(peer)?.status === 'failed'
    await firstValueFrom(presence.list$(rooms[0]!).pipe(filter(hasFailed)), { defaultValue: undefined })
    return nowMs()
  },
  /** The latencies and the longest pause since the last call, and the totals so far. */
  takeFigures() {
    const pauseMs = delays.max / 1e6
    delays.reset()
    return { latenciesMs: latenciesMs.splice(0), pauseMs, cpuMs: cpuMs(), joins: serial, failedPeers }
  },
  checksums: () => ({
    own: checksumOf(own),
    listed: rooms.reduce(
      (total, room) => total + checksumOf(presence.list(room).items.flatMap(({ metas }) => metas)),
      0,
    ),
  }),
  /** The CPU time of a join or a leave on a node without peers, in a room with a subscriber of each stream. */
  async changeUs(roomSize: number): Promise<number> {
    for (let i = 0; i < roomSize; i++) presence.track('room', `user-${i}`, newMeta())
    merge(presence.list$('room'), presence.changes$('room')).subscribe()
    const pairs = 50_000
    const change = async (): Promise<void> => {
      for (let i = 0; i < pairs; i++) {
        presence.track('room', `user-${(i * 7919) % roomSize}-visitor`, newMeta()).unsubscribe()
        if (i % 100 === 0) await setImmediate()
      }
    }
    await change() // warms up
    const startMs = cpuMs()
    await change()
    return (1000 * (cpuMs() - startMs)) / (2 * pairs)
  },
  liveHeapBytes,
}

export type Commands = typeof commands

serve(commands)
