import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import { Cluster } from '../cluster/cluster.js'
import { measureIdle, nodeGroup } from '../idle/processes.js'
import { inChildProcess } from '../lib/child.js'
import {
  markdown,
  mean,
  milliseconds,
  paragraphs,
  progress,
  ratioOfMeans,
  type RunOptions,
  seconds,
} from '../lib/report.js'
import { grapevineRx, type Variant } from '../lib/systems.js'

const nodes = 10
const crashesPerCluster = 5
const clustersPerProcess = 3
const settleMs = 10_000

/** Compares the idle CPU and the crash detection of this checkout with those of another one, which runs at the same time. */
export const compareWith = async (baseline: string, options: RunOptions): Promise<string> => {
  if (!existsSync(join(baseline, 'dist'))) throw new Error(`${baseline} is not built: run "npm run build" there`)
  const variants: Variant[] = [{}, { checkout: baseline }]
  const { costs, method } = await measureIdle(variants.map(nodeGroup), options)

  const crashesMs = variants.map((): number[] => [])
  const turns = options.quick ? 1 : 2 * options.runs
  for (let turn = 1; turn <= turns; turn++) {
    progress(`crashes, turn ${turn} of ${turns}`)
    await Promise.all(
      variants.map(async (variant, i) => {
        const clusters = options.quick ? 1 : clustersPerProcess
        crashesMs[i]!.push(...(await inChildProcess(import.meta.url, measureCrashes, { ...variant, clusters })))
      }),
    )
  }

  const row = (title: string, [ours = [], theirs = []]: readonly number[][], show: (value: number) => string) => [
    title,
    show(mean(ours)),
    show(mean(theirs)),
    ratioOfMeans(ours, theirs),
    `${ours.length}`,
  ]
  const cpuMs = costs.map(({ cpuMsPerSecond }) => cpuMsPerSecond)
  return paragraphs(
    method,
    `Then, in clusters of ${nodes} nodes, ${crashesPerCluster} nodes close their sockets without a goodbye, one after the other.`,
    'All figures are means. The margins are two standard errors.',
    markdown(
      ['', 'this checkout', baseline, 'ratio', 'samples'],
      [row('idle CPU per second', cpuMs, milliseconds), row('all nodes report a crash', crashesMs, seconds)],
    ),
  )
}

export const measureCrashes = async (plan: Variant & { readonly clusters: number }): Promise<number[]> => {
  const clusters = Array.from({ length: plan.clusters }, (_, i) => new Cluster(grapevineRx(plan, `bench-${i}`)))
  await Promise.all(
    clusters.map(async (cluster, i) => {
      await delay(150 * i) // starting all clusters at once would overload the process
      await cluster.start(nodes)
    }),
  )
  await delay(settleMs)
  const timesMs: number[] = []
  await Promise.all(
    clusters.map(async (cluster) => {
      for (let i = 0; i < crashesPerCluster; i++) timesMs.push(await cluster.crash())
    }),
  )
  return timesMs
}
