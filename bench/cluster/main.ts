import { setTimeout as delay } from 'node:timers/promises'
import { inChildProcess } from '../lib/child.js'
import {
  kilobytes,
  medianAndMax,
  milliseconds,
  paragraphs,
  progress,
  type Run,
  seconds,
  sideBySide,
  whole,
} from '../lib/report.js'
import { grapevine1, grapevineRx } from '../lib/systems.js'
import { cpuMs, liveHeapBytes, Traffic } from '../lib/usage.js'
import { Cluster } from './cluster.js'

const systems = ['grapevine-rx', 'grapevine 1.0.6'] as const

interface Plan {
  readonly system: (typeof systems)[number]
  readonly nodes: number
  readonly writes: number
  readonly crashes: number
  readonly settleS: number
  readonly idleS: number
}

export const run: Run = async ({ quick, runs }) => {
  const [nodes, settleS, idleS] = quick ? [10, 1, 1] : [100, 10, 15 * runs]
  const results: Record<string, string>[] = []
  for (const system of systems) {
    progress(system)
    // Take fewer samples of grapevine 1.0.6, which needs seconds to spread a write and half a minute to detect a crash.
    const [writes, crashes] = quick || system === 'grapevine 1.0.6' ? [3, 1] : [5, 9]
    const samples = { writes: writes * runs, crashes: Math.min(crashes * runs, nodes / 2) }
    results.push(await inChildProcess(import.meta.url, measure, { system, nodes, settleS, idleS, ...samples }))
  }
  return paragraphs(
    `${nodes} nodes run in one process on loopback, with one seed. The idle phase starts ${settleS} s after the last write ` +
      `and lasts ${idleS} s. Times are medians, with the maximum in parentheses.`,
    sideBySide(systems, results),
  )
}

export const measure = async ({ system, nodes, writes, crashes, settleS, idleS }: Plan) => {
  const traffic = new Traffic()
  const cluster = new Cluster(system === 'grapevine 1.0.6' ? grapevine1() : grapevineRx({}))
  const emptyHeapBytes = liveHeapBytes()
  const startMs = await cluster.start(nodes)

  const writesMs: number[] = []
  for (let i = 0; i < writes; i++) writesMs.push(await cluster.write(i))

  await delay(settleS * 1000)
  const before = { bytes: traffic.bytes, cpuMs: cpuMs() }
  await delay(idleS * 1000)
  const idle = {
    'CPU per second per idle node': milliseconds((cpuMs() - before.cpuMs) / nodes / idleS),
    'traffic per second per idle node': kilobytes((traffic.bytes - before.bytes) / nodes / idleS),
    'heap per node': kilobytes((liveHeapBytes() - emptyHeapBytes) / nodes),
  }

  const crashesMs: number[] = []
  for (let i = 0; i < crashes; i++) crashesMs.push(await cluster.crash())

  return {
    'all nodes know each other': seconds(startMs),
    'all nodes have a write': medianAndMax(writesMs),
    'all nodes report a crash': medianAndMax(crashesMs),
    ...idle,
    'false failures': whole(cluster.falseFailures),
    'samples: writes / crashes': `${writes} / ${crashes}`,
  }
}
