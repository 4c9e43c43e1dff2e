import { markdown, megabytes } from '../../../../bench/lib/report.js'
import type { Usage } from './meter.js'

/** The most that a measure may grow after its early hour. */
const maxGrowth = 1.1

/** A map keeps each tombstone for an hour, so the measures that contain its entries rise until the second hour. */
const measures = [
  { key: 'traffic', title: 'traffic', earlyHour: 1 },
  { key: 'copy', title: 'copy of a new pod', earlyHour: 2 },
  { key: 'store', title: 'store traffic', earlyHour: 2 },
  { key: 'feed', title: 'feed', earlyHour: 2 },
  // The load needs 3.5 hours to fill the tables of senders.
  { key: 'heap', title: 'heap', earlyHour: 4 },
] as const

const measuresOf = (usage: Usage) => measures.filter(({ key }) => key !== 'store' || usage.store > 0)

export const describeUsage = (usage: Usage): string =>
  measuresOf(usage)
    .map(({ key, title }) => `${title} ${megabytes(usage[key])}`)
    .join(', ')

/** The measures that are too high in the last of these hours. */
export const growthOf = (hours: readonly Usage[]): { readonly title: string; readonly problem: string }[] => {
  const last = hours.at(-1)!
  return measuresOf(last).flatMap(({ key, title, earlyHour }) => {
    if (hours.length <= earlyHour) return []
    const growth = last[key] / hours[earlyHour - 1]![key]
    const problem = `the ${title} of hour ${hours.length} is ${growth.toFixed(2)} times that of hour ${earlyHour}`
    return growth <= maxGrowth ? [] : { title, problem }
  })
}

export const tableOf = (hours: readonly Usage[]): string => {
  const rows = measuresOf(hours[0]!)
    .filter(({ earlyHour }) => earlyHour < hours.length)
    .map(({ key, title, earlyHour }) => {
      const [early, ...later] = hours.slice(earlyHour - 1).map((usage) => usage[key]) as [number, ...number[]]
      const last = later.at(-1)!
      const ratios = [last, Math.max(...later)].map((bytes) => (bytes / early).toFixed(2))
      return [title, `${megabytes(early)} in hour ${earlyHour}`, megabytes(last), ...ratios]
    })
  return markdown(['', 'early hour', `hour ${hours.length}`, 'ratio', 'highest ratio of any hour'], rows)
}
