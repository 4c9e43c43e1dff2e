import { setImmediate as nextTurn } from 'node:timers/promises'
import { markdown, seconds, whole } from '../show.js'
import { median } from '../stats.js'
import { type Detection, Scenarios } from './scenarios.js'

/** Runs one cluster for each seed from 1 on. Ctrl-C takes effect between two of them. */
const forSeeds = async <T>(count: number, run: (seed: number) => T): Promise<T[]> => {
  const results: T[] = []
  for (let seed = 1; seed <= count; seed++) results.push(await nextTurn(run(seed)))
  return results
}

const summary = (times: readonly Detection[]): string => {
  const [half, all] = [times.map(({ halfMs }) => halfMs), times.map(({ allMs }) => allMs)]
  return `${seconds(median(half))} / ${seconds(median(all))} (${seconds(Math.max(...all))})`
}

/** The time until half and all of the nodes report a failure: medians, with the longest time in brackets. */
export const detectionTable = async (sizes: readonly number[]): Promise<string> => {
  const rows: string[][] = []
  for (const size of sizes) {
    console.log(`  ${size} nodes`)
    // A cluster loses at most a tenth of its nodes. Thousands of nodes take minutes to simulate, so they get fewer faults.
    const perCluster = Math.min(5, Math.ceil(size / 10))
    const clusters = size > 300 ? 1 : Math.ceil(60 / perCluster)
    const measure = async (fault: 'kill' | 'vanish'): Promise<string> => {
      const times = await forSeeds(clusters, (seed) => {
        const scenarios = new Scenarios(size, seed)
        return Array.from({ length: perCluster }, () => scenarios[fault]())
      })
      return summary(times.flat())
    }
    rows.push([whole(size), whole(clusters * perCluster), await measure('kill'), await measure('vanish')])
  }
  return markdown(['nodes', 'faults', 'killed process', 'vanished machine'], rows)
}

const hourMs = 3_600_000

/** One run with thousands of nodes has more observers and links than ten small ones. */
const runsOf = (size: number): number => (size > 300 ? 1 : 10)

/** Runs a cluster for so long that all runs of its size add up to `nodeHours`. */
const wait =
  (nodeHours: number) =>
  ({ cluster }: Scenarios): void =>
    cluster.advanceBy((nodeHours * hourMs) / runsOf(cluster.names.length) / cluster.names.length)

const faults: readonly (readonly [title: string, loss: number, run: (scenarios: Scenarios) => void])[] = [
  ['processes pause for 4 s', 0, (scenarios) => scenarios.pause(4000)],
  ['a fifth of all links is cut for 30 s', 0, (scenarios) => scenarios.cutLinks(0.2, 30_000)],
  ['25 % loss, 25 node-hours per size', 0.25, wait(25)],
  ['5 % loss, 250 node-hours per size', 0.05, wait(250)],
]

/** The number of reports that a live peer has failed. */
export const falseFailuresTable = async (sizes: readonly number[]): Promise<string> => {
  const rows: string[][] = []
  for (const [title, loss, run] of faults) {
    const row = [title]
    for (const size of sizes) {
      const counts = await forSeeds(runsOf(size), (seed) => {
        const scenarios = new Scenarios(size, seed, loss)
        run(scenarios)
        return scenarios.falseFailures
      })
      row.push(whole(counts.reduce((sum, count) => sum + count)))
      console.log(`  ${title}, ${size} nodes: ${row.at(-1)}`)
    }
    rows.push(row)
  }
  return markdown(['false failures', ...sizes.map((size) => `${size} nodes`)], rows)
}
