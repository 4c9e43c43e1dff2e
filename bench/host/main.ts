import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { killProcesses } from '../../test/support/processes.js'
import { markdown, median, medianAndRange, paragraphs, progress, ratio, type Run } from '../lib/report.js'
import { scenarios } from './scenarios.js'

type Figure = {
  [S in keyof typeof scenarios]: keyof Awaited<ReturnType<(typeof scenarios)[S]>>
}[keyof typeof scenarios]
type Row = readonly [title: string, unit: string, figure: Figure, reference?: readonly [name: string, figure: Figure]]

const rows: readonly Row[] = [
  ['HTTP response time, 99th percentile', 'ms', 'p99Ms', ['no library', 'bareP99Ms']],
  ['HTTP response time, maximum', 'ms', 'longestMs', ['no library', 'bareLongestMs']],
  ['stall while a node joins and lists presence', 'ms', 'joinStallMs', ['Redis mirror', 'redisStallMs']],
  ['stall when a peer with presence entries fails', 'ms', 'failureStallMs'],
  ['stall when it recovers', 'ms', 'recoveryStallMs'],
  ['stall during a resync', 'ms', 'resyncStallMs'],
  ['stall when all values expire at once', 'ms', 'expiryStallMs'],
  ['stall on subscribing to `family$`', 'ms', 'familyStallMs'],
  ["stall when that family's only writer fails", 'ms', 'familyFailureStallMs'],
  ["stall when that family's only writer recovers", 'ms', 'familyRecoveryStallMs'],
  ["stall while saving a map's file", 'ms', 'saveStallMs'],
  ['stall while a node starts with that file', 'ms', 'loadStallMs'],
  ['stall while a node copies a map from its peers', 'ms', 'copyStallMs'],
  ["stall while sending a map's feed", 'ms', 'mapFeedStallMs'],
  ['stall while sending the feed of a room with half the entries', 'ms', 'roomFeedStallMs'],
  ['CPU to join and list presence', 'ms', 'joinCpuMs', ['Redis mirror', 'redisCpuMs']],
  ['heap per presence entry', 'B', 'entryBytes', ['Redis mirror', 'redisBytes']],
  ['heap per schedule, for 1,000 with the same expression', 'B', 'equalBytes'],
  ['the same with different expressions', 'B', 'differentBytes'],
  ['`owner()` among 100 nodes', 'µs', 'ownerUs', ['bare hash', 'bareOwnerUs']],
]

/** Measures what holding a large state costs a process. With `--baseline`, also measures another checkout. */
export const run: Run = async ({ quick, runs, baseline }) => {
  const [entries, samples] = quick ? [4000, 1] : [100_000, 3 * runs]
  const checkouts = baseline === undefined ? ['.'] : ['.', baseline]
  const results = checkouts.map((): Partial<Record<Figure, number>>[] => [])
  for (let sample = 0; sample < samples; sample++) {
    for (const [name, measure] of Object.entries(scenarios)) {
      for (const [i, checkout] of checkouts.entries()) {
        const folder = mkdtempSync(join(tmpdir(), 'grapevine-rx-bench-'))
        try {
          results[i]!.push(await measure({ checkout, entries, folder }))
        } finally {
          await killProcesses()
          rmSync(folder, { recursive: true, maxRetries: 3 })
        }
        progress(`${name} in ${checkout}: ${JSON.stringify(results[i]!.at(-1))}`)
      }
    }
  }
  const table = rows.map(([title, unit, figure, reference]) => {
    const samplesOf = (wanted: Figure, checkout = 0) => results[checkout]!.flatMap((figures) => figures[wanted] ?? [])
    const show = (values: readonly number[]): string => medianAndRange(values, unit)
    const ours = samplesOf(figure)
    const cells = [title, show(ours), reference ? `${reference[0]}: ${show(samplesOf(reference[1]))}` : '']
    if (baseline === undefined) return cells
    return [...cells, show(samplesOf(figure, 1)), ratio(median(ours) / median(samplesOf(figure, 1)))]
  })
  return paragraphs(
    `Each data set has ${entries.toLocaleString('en')} entries. The processes communicate over loopback, with encryption. ` +
      `Each figure is the median of ${samples} runs, with the range in parentheses.`,
    markdown(
      ['', 'with grapevine-rx', 'for comparison', ...(baseline === undefined ? [] : [baseline, 'ratio'])],
      table,
    ),
  )
}
