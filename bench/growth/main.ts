import { readFileSync, writeFileSync } from 'node:fs'
import { inChildProcess } from '../lib/child.js'
import { type ClusterKind, clusterKinds, paragraphs, progress, type Run } from '../lib/report.js'
import { runProcesses } from './processes.js'
import { chartOf, chartTitle, type Results, tablesOf, titles } from './report.js'
import type { Result } from './scenario.js'
import { simulate } from './simulated.js'

const resultsFile = 'bench/growth/results.json'
const figure = 'images/growth.svg'
/** Node flags for a larger heap, because 1,000 nodes hold a million replicas between them. */
const largeHeap = ['--max-old-space-size=8192', '--max-semi-space-size=128']

const defaultSizes: Record<ClusterKind, readonly number[]> = {
  core: [10, 30, 100, 300, 1000],
  features: [10, 30, 100],
  processes: [10, 30],
}

/**
 * Runs the scenario for each kind and size of cluster. `--write` merges each result into the saved ones immediately, so
 * you can do the long runs separately.
 */
export const run: Run = async ({ quick, write, nodes, clusters = clusterKinds }) => {
  const results: Results = { core: {}, features: {}, processes: {} }
  for (const kind of clusters) {
    for (const size of nodes ?? (quick ? [4] : defaultSizes[kind])) {
      progress(`${titles[kind]}: ${size} processes`)
      results[kind][size] = await measure(kind, size, quick ? 2000 : 15_000)
      if (write) save(kind, results[kind][size])
    }
  }
  if (!write) return tablesOf(results)
  const saved = savedResults()
  writeFileSync(`docs/${figure}`, chartOf(saved))
  return paragraphs(`![${chartTitle}](../${figure})`, tablesOf(saved))
}

const savedResults = (): Results => JSON.parse(readFileSync(resultsFile, 'utf8')) as Results

const save = (kind: ClusterKind, result: Result): void => {
  const results = savedResults()
  results[kind][result.size] = result
  writeFileSync(resultsFile, `${JSON.stringify(results, undefined, 2)}\n`)
}

const measure = (kind: ClusterKind, size: number, steadyMs: number): Promise<Result> =>
  kind === 'processes'
    ? runProcesses(size, steadyMs)
    : inChildProcess(
        import.meta.resolve('./simulated.js'),
        simulate,
        {
          size,
          steadyMs,
          hasFeatures: kind === 'features',
        },
        largeHeap,
      )
