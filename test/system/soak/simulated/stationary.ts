import { markdown, megabytes } from '../../../../bench/lib/report.js'
import type { Usage } from './meter.js'

/** Returns the limit for a measurement, given its value in the baseline hour (`earlyHour`). */
const aTenthMore = (earlyBytes: number): number => 1.1 * earlyBytes

/**
 * How much the heap may grow. It varies by up to half of this, depending on which large values and connections exist at
 * the end of an hour. Leaking 100 bytes per expired key adds 190 kB an hour.
 */
const maxHeapGrowthBytes = 250_000

/**
 * The measurements and their limits. A map keeps each tombstone for an hour, so measurements that include its entries
 * keep rising until the second hour.
 */
const measures = [
  { key: 'traffic', title: 'traffic', earlyHour: 1, limitOf: aTenthMore },
  { key: 'copy', title: 'initial sync', earlyHour: 2, limitOf: aTenthMore },
  { key: 'store', title: 'store traffic', earlyHour: 2, limitOf: aTenthMore },
  { key: 'feed', title: 'feed', earlyHour: 2, limitOf: aTenthMore },
  { key: 'heap', title: 'heap', earlyHour: 2, limitOf: (earlyBytes: number) => earlyBytes + maxHeapGrowthBytes },
] as const

const describeGrowth = (earlyBytes: number, bytes: number): string =>
  `${bytes < earlyBytes ? '' : '+'}${Math.round((bytes - earlyBytes) / 1000)} kB (${(bytes / earlyBytes).toFixed(2)} x)`

const measuresOf = (usage: Usage) => measures.filter(({ key }) => key !== 'store' || usage.store > 0)

export const describeUsage = (usage: Usage): string =>
  measuresOf(usage)
    .map(({ key, title }) => `${title} ${megabytes(usage[key])}`)
    .join(', ')

/** Returns the measurements that exceed their limit in the last of these hours. */
export const growthOf = (hours: readonly Usage[]): { readonly title: string; readonly problem: string }[] => {
  const last = hours.at(-1)!
  return measuresOf(last).flatMap(({ key, title, earlyHour, limitOf }) => {
    if (hours.length <= earlyHour) return []
    const early = hours[earlyHour - 1]![key]
    const problem = `the ${title} has changed by ${describeGrowth(early, last[key])} from hour ${earlyHour} to hour ${hours.length}`
    return last[key] <= limitOf(early) ? [] : { title, problem }
  })
}

export const tableOf = (hours: readonly Usage[]): string => {
  const rows = measuresOf(hours[0]!)
    .filter(({ earlyHour }) => earlyHour < hours.length)
    .map(({ key, title, earlyHour }) => {
      const [early, ...later] = hours.slice(earlyHour - 1).map((usage) => usage[key]) as [number, ...number[]]
      const last = later.at(-1)!
      const growths = [last, Math.max(...later)].map((bytes) => describeGrowth(early, bytes))
      return [title, `${megabytes(early)} in hour ${earlyHour}`, megabytes(last), ...growths]
    })
  return markdown(['', 'baseline', `hour ${hours.length}`, 'growth', 'peak growth'], rows)
}
