import { setImmediate as nextTurn } from 'node:timers/promises'
import { defaultSetup, runSimulation } from '../../src/tools/cli/simulation.js'
import { markdown, paragraphs, progress, type Run, seconds, sum, whole } from '../lib/report.js'
import { Scenarios } from './scenarios.js'

export const run: Run = async ({ quick, runs }) =>
  paragraphs(await falseFailures(quick ? [3] : [3, 10, 100], runs), await partitions(quick ? [10] : [10, 100]))

/** Calls `run` for each seed from 1 to `count`, yielding between runs so that Ctrl-C works. */
const forSeeds = async <T>(count: number, run: (seed: number) => T): Promise<T[]> => {
  const results: T[] = []
  for (let seed = 1; seed <= count; seed++) results.push(await nextTurn(run(seed)))
  return results
}

const disturbances: readonly (readonly [title: string, disturb: (scenarios: Scenarios) => void])[] = [
  ['a tenth of the processes pause for 4 s', (scenarios) => scenarios.pause(4000)],
  ['a fifth of all links are cut for 30 s', (scenarios) => scenarios.cutLinks(0.2, 30_000)],
]

const falseFailures = async (sizes: readonly number[], runs: number): Promise<string> => {
  const seeds = 3 * runs
  const rows: string[][] = []
  for (const [title, disturb] of disturbances) {
    progress(title)
    const row = [title]
    for (const size of sizes) {
      const counts = await forSeeds(seeds, (seed) => {
        const scenarios = new Scenarios(size, seed)
        disturb(scenarios)
        return scenarios.falseFailures
      })
      row.push(whole(sum(counts)))
    }
    rows.push(row)
  }
  return paragraphs(
    `**False failures.** Each cell shows how often a live peer was reported as failed, summed over ${seeds} runs.`,
    markdown(['', ...sizes.map((size) => `${size} nodes`)], rows),
  )
}

const partitions = async (sizes: readonly number[]): Promise<string> => {
  const setup = { ...defaultSetup, durationS: 20, splitS: 40, writes: 0, newcomers: 0, crashes: 0 }
  const rows: string[][] = []
  for (const nodes of sizes) {
    progress(`partitions of ${nodes} nodes`)
    for (const splitShare of [0.5, 0.1]) {
      const { times, falseFailures } = await nextTurn(runSimulation({ ...setup, nodes, splitShare }))
      const shown = [...times.splitAllMs, ...times.healAllMs].map((ms) => seconds(ms))
      rows.push([whole(nodes), whole(nodes * splitShare), ...shown, whole(falseFailures)])
    }
  }
  return paragraphs(
    `**Partitions.** The network splits for ${setup.splitS} s. Each row is one run.`,
    markdown(['nodes', 'smaller side', 'all report the other side', 'all recover afterwards', 'false failures'], rows),
  )
}
