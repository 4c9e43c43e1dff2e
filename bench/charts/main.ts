import { writeFileSync } from 'node:fs'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { defaultSetup, type Measures, quantile, runSimulation } from '../../src/tools/cli/simulation.js'
import { kilobytes, markdown, medianAndMax, paragraphs, progress, type Run, whole } from '../lib/report.js'
import { axes, type Axis, type Box, colors, curve, legend, linearAxis, logAxis, roundSteps } from './chart.js'
import { drawing, type Svg } from './svg.js'

/** The chart's path, relative to `docs/`. */
const figure = 'images/scale.svg'
const title = 'Median times by cluster size and packet loss'
const setup = { ...defaultSetup, durationS: 30, writes: 9, newcomers: 3, crashes: 3 }

interface Result {
  readonly nodes: number
  readonly lossPercent: number
  readonly measures: Measures
}

export const run: Run = async ({ quick, runs, write }) => {
  const measure = async (nodes: number, lossPercent: number): Promise<Result> => {
    progress(`${nodes} nodes, ${lossPercent} % loss`)
    const loss = lossPercent / 100
    return { nodes, lossPercent, measures: await nextTurn(runSimulation({ ...setup, nodes, loss, repeats: runs })) }
  }
  const bySize: Result[] = []
  for (const nodes of quick ? [5, 10] : [10, 30, 100, 300]) bySize.push(await measure(nodes, 1))
  const byLoss: Result[] = []
  for (const lossPercent of [0, 5, 15, 25]) byLoss.push(await measure(quick ? 5 : 50, lossPercent))
  const svg = plot(bySize, byLoss)
  if (write) writeFileSync(`docs/${figure}`, svg)
  return paragraphs(
    `![${title}](../${figure})`,
    `Each row covers ${setup.writes * runs} writes, ${setup.newcomers * runs} new nodes and up to ${setup.crashes * runs} crashes. ` +
      `The latency is ${setup.latencyMs} ms, with ${setup.jitterMs} ms of jitter. Times are medians, with the maximum in parentheses. ` +
      `Traffic is per node. Idle traffic covers the first ${setup.durationS} s after all nodes know each other.`,
    markdown(
      ['nodes', 'loss', 'all have a write', 'all know a new node', 'traffic per write', 'idle traffic per second'],
      [...bySize, ...byLoss].map(rowOf),
    ),
  )
}

const rowOf = ({ nodes, lossPercent, measures }: Result): string[] => [
  whole(nodes),
  `${lossPercent} %`,
  medianAndMax(measures.times.writeAllMs),
  medianAndMax(measures.times.newPeerAllMs),
  kilobytes(measures.rumorBytesPerNodeAndWrite),
  kilobytes(measures.idle.bytesPerNodeSecond),
]

const curves = [
  { measure: 'crashAllMs', label: 'all report a crash', color: colors.red },
  { measure: 'newPeerAllMs', label: 'all know a new node', color: colors.green },
  { measure: 'writeAllMs', label: 'all have a write', color: colors.blue },
  { measure: 'writeHalfMs', label: 'half have a write', color: colors.sky, dashed: true },
] as const

/** Returns the median in seconds as a one-element list, or an empty list if the median is a timeout. */
const secondsOf = (samples: readonly number[]): number[] => {
  const ms = quantile(samples, 0.5)
  return ms === Infinity ? [] : [Math.max(1, ms) / 1000]
}

/** Draws two charts with the same time scale: one by cluster size and one by packet loss. */
const plot = (bySize: readonly Result[], byLoss: readonly Result[]): Svg => {
  const left: Box = { left: 70, top: 70, right: 560, bottom: 390 }
  const right: Box = { ...left, left: 670, right: 1160 }
  const steps = roundSteps(
    [...bySize, ...byLoss].flatMap(({ measures }) =>
      curves.flatMap(({ measure }) => secondsOf(measures.times[measure])),
    ),
  )
  const y = logAxis(steps, left.bottom, left.top, steps)
  const draw = (box: Box, x: Axis, results: readonly Result[], varied: 'nodes' | 'lossPercent'): Svg[] => {
    const series = curves.map(({ measure, ...style }) => ({
      ...style,
      points: results.flatMap((result) =>
        secondsOf(result.measures.times[measure]).map((time) => ({ x: x.place(result[varied]), y: y.place(time) })),
      ),
    }))
    return [...series.flatMap(curve), ...legend(box, series)]
  }
  const sizes = bySize.map(({ nodes }) => nodes)
  const losses = byLoss.map(({ lossPercent }) => lossPercent)
  const sizeAxis = logAxis(sizes, left.left, left.right, sizes)
  const lossAxis = linearAxis(losses, right.left, right.right)
  const up = 'seconds (median)'
  return drawing(
    1200,
    510,
    title,
    ...axes(left, sizeAxis, y, { title: `At ${bySize[0]!.lossPercent} % loss`, across: 'nodes', up }),
    ...draw(left, sizeAxis, bySize, 'nodes'),
    ...axes(right, lossAxis, y, { title: `With ${byLoss[0]!.nodes} nodes`, across: 'packet loss in %', up }),
    ...draw(right, lossAxis, byLoss, 'lossPercent'),
  )
}
