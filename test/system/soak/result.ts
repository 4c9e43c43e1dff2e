import { digits, kilobytes, markdown, mean, megabytes, paragraphs } from '../../../bench/lib/report.js'

/** The interval between pod replacements. */
export const replacementMs = 20_000

/** Resource usage at the end of a period. */
export interface Sample {
  /** The heap size after a garbage collection. */
  readonly heapBytes: number
  /** Open files, sockets and timers. */
  readonly handles: number
  /** The traffic per node. */
  readonly bytesPerSecond: number
}

export interface Result {
  readonly title: string
  /** The idle cluster, before the first replacement. */
  readonly before: Sample
  /** Samples taken at regular intervals, under load and while pods are being replaced. */
  readonly during: readonly Sample[]
  /** The idle cluster, measured from when the next replacement would have been due. */
  readonly after: Sample
  /** A sentence describing what else was checked. */
  readonly checked: string
  /** The problems that those checks found. */
  readonly damage: readonly string[]
}

const measures = [
  { key: 'heapBytes', title: 'heap', show: megabytes },
  { key: 'handles', title: 'handles', show: digits },
  { key: 'bytesPerSecond', title: 'traffic per second', show: kilobytes },
] as const

/**
 * The maximum ratio of idle usage after the run to before it, which limits what departed pods may cost. Handles are
 * exempt, because clients accumulate on the long-lived pods.
 */
const maxCost = 1.2
/** The maximum factor by which a measurement may grow from the second quarter of the run to the last. */
const maxGrowth = 1.1

export const describeSample = (sample: Sample): string =>
  measures.map(({ key, title, show }) => `${title} ${show(sample[key])}`).join(', ')

const meanOfQuarter = ({ during }: Result, quarter: number, key: keyof Sample): number => {
  const from = Math.floor((during.length * (quarter - 1)) / 4)
  const to = Math.ceil((during.length * quarter) / 4)
  return mean(during.slice(from, to).map((sample) => sample[key]))
}

export const reportOf = (result: Result): string => {
  const rows = measures.map(({ key, title, show }) => {
    const before = result.before[key]
    const after = result.after[key]
    const second = meanOfQuarter(result, 2, key)
    const last = meanOfQuarter(result, 4, key)
    const [cost, growth] = [after / before, last / second].map((ratio) => ratio.toFixed(2)) as [string, string]
    return [title, show(before), show(after), cost, show(second), show(last), growth]
  })
  const header = ['', 'idle, before', 'idle, after', 'ratio', 'second quarter', 'last quarter', 'ratio']
  return paragraphs(`**${result.title}**`, markdown(header, rows), result.checked)
}

export const problemsOf = (result: Result): string[] => [
  ...measures
    .filter(({ key }) => key !== 'handles' && !(result.after[key] <= maxCost * result.before[key]))
    .map(({ title }) => `the ${title} is more than ${maxCost} times that without departed pods`),
  ...measures
    .filter(({ key }) => !(meanOfQuarter(result, 4, key) <= maxGrowth * meanOfQuarter(result, 2, key)))
    .map(({ title }) => `the last quarter has more than ${maxGrowth} times the ${title} of the second`),
  ...result.damage.slice(0, 20),
]
