// The words that the command line and the dashboard share. Browsers get this file, too.
import { formatDuration } from '../../lib/pure/clock.js'

/** What a member does: its status, and for a live one whether it takes work. The most urgent state comes first. */
export const memberStates = ['failed', 'starting', 'draining', 'ready', 'left'] as const

export const stateOf = (member: {
  readonly status: 'alive' | 'failed' | 'left'
  readonly isReady: boolean
  readonly isDraining: boolean
}): (typeof memberStates)[number] => {
  if (member.status !== 'alive') return member.status
  return member.isDraining ? 'draining' : member.isReady ? 'ready' : 'starting'
}

const inWholeSeconds = (ms: number): string => formatDuration(Math.round(ms / 1000) * 1000)

export const formatAge = (ms: number): string => (ms < 1000 ? 'just now' : `${inWholeSeconds(ms)} ago`)

/** A run normally starts within a second. */
export const overdueMs = 10_000

/** The time until the next run of a job. It is negative while that run waits. */
export const formatNextRun = (ms: number): string => {
  if (ms < -overdueMs) return `${inWholeSeconds(-ms)} overdue`
  return ms < 1000 ? 'due now' : `in ${inWholeSeconds(ms)}`
}

/** Created at its first use, because loading the locale data would make each import of the library slower. */
let compact: Intl.NumberFormat | undefined

export const formatCount = (count: number): string => {
  compact ??= new Intl.NumberFormat('en', { notation: 'compact', maximumSignificantDigits: 3 })
  return compact.format(Math.round(count * 10) / 10)
}

export const formatBytes = (bytes: number): string =>
  bytes < 2 ** 20 ? `${Math.ceil(bytes / 2 ** 10)} KiB` : `${formatCount(bytes / 2 ** 20)} MiB`

export const formatShare = (owners: number): string => `${formatCount(100 / owners)} %`
