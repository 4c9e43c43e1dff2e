import { setTimeout as delay } from 'node:timers/promises'
import { forkNode } from '../../test/support/processes.js'
import { inChildProcess } from '../lib/child.js'
import { callerOf } from '../lib/commands.js'
import {
  kilobytes,
  mediansByCheckout,
  milliseconds,
  paragraphs,
  progress,
  type Run,
  seconds,
  sum,
  whole,
} from '../lib/report.js'
import { cpuMs, liveHeapBytes } from '../lib/usage.js'
import { encryptionKeys, fill, load, type Plan, startNode } from './library.js'
import type { Commands } from './writer.js'

const call = callerOf<Commands>()
const nodes = 30
const writes = 4

const rows = {
  steadyBytes: [`bytes per confirmed write, ${nodes} nodes, a write every 2 s`, kilobytes],
  rareBytes: ['the same with a write every 12 s, which opens new connections', kilobytes],
  readyMs: ['time until `ready()` with the large map, 80 ms round trips', seconds],
  stallMs: ["longest stall when the large map's writer is killed", milliseconds],
  heapBytes: ['heap per entry in the large map', (bytes: number) => `${whole(bytes)} B`],
} as const
type Figures = Record<keyof typeof rows, number>

/** Measures the costs of a shared map. With `--baseline`, also measures another checkout. */
export const run: Run = async ({ quick, runs, baseline }) => {
  const [entries, samples] = quick ? [2000, 1] : [100_000, 3 * runs]
  const results = new Map(
    (baseline === undefined ? ['.'] : ['.', baseline]).map((checkout) => [checkout, [] as Figures[]]),
  )
  for (let seed = 1; seed <= samples; seed++) {
    for (const [checkout, figures] of results) {
      const plan = { checkout, entries, seed }
      const simulated = await inChildProcess(import.meta.url, measureSimulated, plan)
      figures.push({ ...simulated, ...(await inChildProcess(import.meta.url, measureSurvivor, plan)) })
      progress(`${checkout}: ${JSON.stringify(figures.at(-1))}`)
    }
  }
  return paragraphs(
    `The large map has ${entries.toLocaleString('en')} entries, each an object with three properties. The first three rows are simulated, and the others use two processes. All nodes use encryption.`,
    mediansByCheckout(rows, results),
  )
}

export const measureSimulated = async (plan: Plan) => {
  const { SimulatedCluster, createSharedMap } = load(plan)
  const { seed } = plan

  /** Returns the cluster's traffic per write, after subtracting the traffic for an idle period of the same length. */
  const bytesOfWrite = async (intervalMs: number): Promise<number> => {
    const cluster = new SimulatedCluster({ seed, options: { encryptionKeys } })
    const gossips = cluster.startMany(Array.from({ length: nodes }, (_, i) => `pod-${i}`))
    const [map] = gossips.map((gossip) => createSharedMap(gossip, 'flags'))
    const sentBytes = (): number => sum(gossips.map(({ traffic }) => traffic.sent.bytes))
    const bytesOf = async (step: () => void): Promise<number> => {
      const before = sentBytes()
      for (let i = 0; i < writes; i++) {
        step()
        await cluster.advanceByAsync(intervalMs)
      }
      return sentBytes() - before
    }
    let confirmations = 0
    await cluster.advanceByAsync(15_000)
    const idle = await bytesOf(() => undefined)
    const write = (): void => {
      map!.set('beta', confirmations)
      void map!.replicated().then((peers) => {
        confirmations += peers
      })
    }
    write()
    await cluster.advanceByAsync(intervalMs)
    const busy = await bytesOf(write)
    if (confirmations !== (writes + 1) * (nodes - 1)) throw new Error(`only ${confirmations} confirmations`)
    return (busy - idle) / writes
  }

  const cluster = new SimulatedCluster({ seed, link: { latencyMs: 40 }, options: { encryptionKeys } })
  fill(createSharedMap(cluster.start('writer'), 'plans'), plan)
  await cluster.advanceByAsync(5000)
  const copy = createSharedMap(cluster.start('new'), 'plans')
  const readyMs = (await cluster.runUntilAsync(() => copy.isReady, 120_000, 10)) ?? Infinity
  if (copy.entries().size !== plan.entries) throw new Error('the map is ready without its entries')
  return { readyMs, steadyBytes: await bytesOfWrite(2000), rareBytes: await bytesOfWrite(12_000) }
}

/**
 * Copies a writer's entries into this process, then kills the writer. Measures the heap per entry and the longest
 * stall.
 */
export const measureSurvivor = async (plan: Plan) => {
  const writer = forkNode(new URL('writer.js', import.meta.url))
  const name = await call(writer, 'start', plan)
  const { gossip, open } = await startNode(plan, [name])
  const map = open()
  const emptyBytes = liveHeapBytes()
  await call(writer, 'write', plan)
  while (!map.isReady || map.entries().size < plan.entries) await delay(500)
  await delay(2000)
  const heapBytes = (liveHeapBytes() - emptyBytes) / plan.entries

  writer.kill('SIGKILL')
  let stallMs = 0
  for (let calmTicks = 0; calmTicks < 300;) {
    const wallBefore = performance.now()
    const cpuBefore = cpuMs()
    await delay(5)
    // Take the smaller of wall time and CPU time, so that other processes on the machine don't inflate the result.
    const ms = Math.min(performance.now() - wallBefore, cpuMs() - cpuBefore)
    stallMs = Math.max(stallMs, ms)
    calmTicks = ms > 20 || gossip.peers.get(name)?.status === 'alive' ? 0 : calmTicks + 1
  }
  if (map.entries().size !== plan.entries) throw new Error('the survivor has lost entries')
  return { stallMs, heapBytes }
}
