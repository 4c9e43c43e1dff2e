// Numbers and times as the page shows them. Times are in the reader's zone.

const collator = new Intl.Collator(undefined, { numeric: true })

/** Sorts `api-2` before `api-10`. */
export const byName = (one: { name: string }, other: { name: string }): number => collator.compare(one.name, other.name)

const compact = new Intl.NumberFormat('en', { notation: 'compact', maximumSignificantDigits: 3 })

export const formatCount = (count: number): string => compact.format(Math.round(count * 10) / 10)

export const formatBytes = (bytes: number): string =>
  bytes < 2 ** 20 ? `${Math.ceil(bytes / 2 ** 10)} KiB` : `${formatCount(bytes / 2 ** 20)} MiB`

export const formatDuration = (ms: number): string => {
  if (ms < 10_000) return `${Math.max(0, Math.round(ms / 100) / 10)} s`
  if (ms < 120_000) return `${Math.round(ms / 1000)} s`
  if (ms < 2 * 3_600_000) return `${Math.round(ms / 60_000)} min`
  return ms < 2 * 86_400_000 ? `${Math.round(ms / 3_600_000)} h` : `${Math.round(ms / 86_400_000)} days`
}

/** `5 min ago`, or `in 5 min`. */
export const formatDistance = (at: number, now: number): string => {
  const distance = formatDuration(Math.round(Math.abs(now - at) / 1000) * 1000)
  return at > now + 500 ? `in ${distance}` : `${distance} ago`
}

const minutes = { hour: '2-digit', minute: '2-digit', hourCycle: 'h23' } as const
const toMinute = new Intl.DateTimeFormat(undefined, minutes)
const toSecond = new Intl.DateTimeFormat(undefined, { ...minutes, second: '2-digit' })
const day = new Intl.DateTimeFormat(undefined, { month: 'short', day: 'numeric' })

export const formatMinute = (at: number): string => toMinute.format(at)
export const formatSecond = (at: number): string => toSecond.format(at)

/** The time of day, with the date unless it is today. */
export const formatTime = (at: number, now: number): string =>
  day.format(at) === day.format(now) ? formatSecond(at) : `${day.format(at)} ${formatSecond(at)}`
