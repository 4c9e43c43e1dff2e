import { setTimeout as delay } from 'node:timers/promises'
import { Cluster } from '../cluster/cluster.js'
import { measureIdle, nodeGroup } from '../idle/processes.js'
import { inChildProcess } from '../lib/child.js'
import {
  markdown,
  median,
  milliseconds,
  paragraphs,
  progress,
  ratioOfMeans,
  type RunOptions,
  seconds,
} from '../lib/report.js'
import { grapevineRx, type Variant } from '../lib/systems.js'
import { measureBurst } from '../state/main.js'

const nodes = 10
const crashesPerCluster = 5
const clustersPerProcess = 3
const burstWrites = 10_000
const settleMs = 10_000

/** Compares this checkout with another on idle CPU, a burst of writes and crash detection time. */
export const compareWith = async (baseline: string, options: RunOptions): Promise<string> => {
  const variants: Variant[] = [{}, { checkout: baseline }]
  const { costs, method } = await measureIdle(variants.map(nodeGroup), options)

  const bursts = variants.map(() => ({ timesMs: [] as number[], cpuMs: [] as number[] }))
  for (let turn = 0; turn < (options.quick ? 2 : 15 * options.runs); turn++) {
    progress(`bursts, turn ${turn + 1}`)
    for (const i of turn % 2 === 0 ? [0, 1] : [1, 0]) {
      const [time, cpu] = await measureBurst(variants[i]!, burstWrites)
      bursts[i]!.timesMs.push(time!.value)
      bursts[i]!.cpuMs.push(cpu!.value)
    }
  }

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
    show(median(ours)),
    show(median(theirs)),
    (median(ours) / median(theirs)).toFixed(2),
    ratioOfMeans(ours, theirs),
    `${ours.length}`,
  ]
  const cpuMs = costs.map(({ cpuMsPerSecond }) => cpuMsPerSecond)
  return paragraphs(
    method,
    `Then the checkouts take turns at a burst: one of three new processes sets ${burstWrites} keys in one loop.`,
    `Last, in clusters of ${nodes} nodes, ${crashesPerCluster} nodes close their sockets without a goodbye, one after the other.`,
    'The figures are medians. The margins are two standard errors.',
    markdown(
      ['', 'this checkout', baseline, 'ratio', 'ratio of means', 'samples'],
      [
        row('idle CPU per second', cpuMs, milliseconds),
        row(
          'a burst is visible everywhere',
          bursts.map(({ timesMs }) => timesMs),
          milliseconds,
        ),
        row(
          'CPU for a burst',
          bursts.map(({ cpuMs }) => cpuMs),
          milliseconds,
        ),
        row('all nodes report a crash', crashesMs, seconds),
      ],
    ),
  )
}

export const measureCrashes = async (plan: Variant & { readonly clusters: number }): Promise<number[]> => {
  const clusters = Array.from({ length: plan.clusters }, (_, i) => new Cluster(grapevineRx(plan, `bench-${i}`)))
  await Promise.all(
    clusters.map(async (cluster, i) => {
      await delay(150 * i) // stagger the starts to avoid overloading the process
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
