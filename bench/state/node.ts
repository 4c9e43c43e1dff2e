// A child process that runs one node. `main.ts` calls its commands.
import { setTimeout } from 'node:timers/promises'
import { serve } from '../lib/commands.js'
import { cpuMs } from '../lib/usage.js'
import { type Place, type Replicator, type System, systems } from './systems.js'
import { valueOf } from './values.js'

/** Reads a clock that all processes on the machine share. */
const nowMs = (): number => Number(process.hrtime.bigint()) / 1e6

let replicator: Replicator
let id = 0
let keysOfOthers = 0
let latenciesMs: number[] | undefined
let goal: { readonly keys: number; readonly reached: (atMs: number) => void } | undefined

const set = (key: number, i: number): void => replicator.set(`socket-${id}-${1e6 + key}`, valueOf(i, nowMs()))

const commands = {
  create(system: System, place: Place): void {
    id = place.ports.length
    replicator = systems[system](place, ({ at }, isNewKey) => {
      latenciesMs?.push(nowMs() - at / 1000)
      if (isNewKey && ++keysOfOthers === goal?.keys) goal.reached(nowMs())
    })
  },
  join: () => replicator.join(),
  /** Joins the cluster, and resolves to how long it took to receive `keys` keys from peers. */
  async catchUp(keys: number): Promise<number> {
    const startMs = nowMs()
    const [endMs] = await Promise.all([commands.until(keys), replicator.join()])
    return endMs - startMs
  },
  /** Waits until this node has received `keys` keys from peers, and resolves to the time when that happened. */
  until: (keys: number) =>
    new Promise<number>((reached) => {
      goal = { keys, reached }
      if (keysOfOthers === keys) reached(nowMs())
    }),
  /** Sets new keys in a tight loop, and returns the start time. */
  burst(keys: number): number {
    const startMs = nowMs()
    for (let i = 0; i < keys; i++) set(i, i)
    return startMs
  },
  async writeSteadily(count: number, perSecond: number, keys: number): Promise<void> {
    const startMs = nowMs()
    for (let i = 0; i < count;) {
      const due = Math.min(count, 1 + ((nowMs() - startMs) * perSecond) / 1000)
      for (; i + 1 <= due; i++) set(i % keys, i)
      await setTimeout(Math.max(10, 1000 / perSecond))
    }
  },
  /** Returns the latencies recorded since the last call. */
  takeLatenciesMs: () => {
    latenciesMs ??= []
    return latenciesMs.splice(0)
  },
  cpuMs,
  heapBytes(): number {
    globalThis.gc!()
    globalThis.gc!()
    return process.memoryUsage().heapUsed
  },
}

export type Commands = typeof commands

serve(commands)
