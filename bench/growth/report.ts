import { colors } from '../charts/chart.js'
import { chartsBySize } from '../charts/by-size.js'
import type { Svg } from '../charts/svg.js'
import {
  type ClusterKind,
  clusterKinds,
  digits,
  kilobytes,
  paragraphs,
  seconds,
  sideBySide,
  whole,
} from '../lib/report.js'
import type { Cost, Result } from './scenario.js'

/** The results for each kind of cluster, keyed by size. */
export type Results = Record<ClusterKind, Record<number, Result>>

export const titles: Record<ClusterKind, string> = {
  core: 'The core, simulated',
  features: 'Every feature, simulated',
  processes: 'Every feature, real processes',
}

const colorOf: Record<ClusterKind, string> = { core: colors.blue, features: colors.red, processes: colors.green }

const measuredKinds = (results: Results): ClusterKind[] =>
  clusterKinds.filter((kind) => Object.keys(results[kind]).length > 0)

export const tablesOf = (results: Results): string =>
  paragraphs(
    ...measuredKinds(results).flatMap((kind) => {
      const runs = Object.values(results[kind])
      const sizes = runs.map(({ size }) => `${size} processes`)
      return [`**${titles[kind]}**`, sideBySide(sizes, runs.map(columnOf))]
    }),
  )

const trafficOf = ({ bytes, messages }: Cost): string => `${kilobytes(bytes)} (${digits(messages)})`

const columnOf = (result: Result): Record<string, string> => ({
  'cold start: time': seconds(result.coldStart.durationMs),
  'cold start: traffic (messages)': trafficOf(result.coldStart),
  'steady second: traffic (messages)': trafficOf(result.steady),
  'one replacement: time': seconds(result.replacement.durationMs),
  'one replacement: traffic (messages)': trafficOf(result.replacement),
  'lost machine: its processes': whole(result.lostProcesses),
  'lost machine: time until all report it': seconds(result.lostMachine.durationMs),
  'lost machine: traffic (messages)': trafficOf(result.lostMachine),
  'peak sockets per process': whole(result.maxSockets),
  ...(result.requests > 0 && { 'completed requests': whole(result.requests) }),
  warnings: result.warningKinds.map((kind) => `\`${kind}\``).join(', ') || 'none',
})

export const chartTitle = 'Cost per process by cluster size'

export const chartOf = (results: Results): Svg =>
  chartsBySize(
    chartTitle,
    measuredKinds(results).map((kind) => ({
      label: titles[kind],
      color: colorOf[kind],
      runs: Object.values(results[kind]),
    })),
    [
      { title: 'A cold start', unit: 'KB that each process sends', valueOf: (run) => run.coldStart.bytes / 1000 },
      { title: 'A steady second', unit: 'KB that each process sends', valueOf: (run) => run.steady.bytes / 1000 },
      { title: 'One replacement', unit: 'KB that each process sends', valueOf: (run) => run.replacement.bytes / 1000 },
      {
        title: 'A lost machine',
        unit: 'seconds until all report it',
        valueOf: (run) => run.lostMachine.durationMs / 1000,
      },
    ],
  )
