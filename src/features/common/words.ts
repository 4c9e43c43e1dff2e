// Labels and formatters shared by the CLI and the dashboard. This file also runs in browsers.
import { printable } from '../../lib/printable.js'
import { formatDuration } from '../../lib/pure/clock.js'

/** The states shown for a member, most urgent first. A live member is starting, draining, standing down or ready. */
export const memberStates = ['failed', 'starting', 'draining', 'standing-down', 'ready', 'left'] as const

interface Member {
  readonly status: 'alive' | 'failed' | 'left'
  readonly isReady: boolean
  readonly isDraining: boolean
  readonly standDowns?: readonly string[] | undefined
}

export const stateOf = (member: Member): (typeof memberStates)[number] => {
  if (member.status !== 'alive') return member.status
  if (member.standDowns !== undefined) return 'standing-down'
  return member.isDraining ? 'draining' : member.isReady ? 'ready' : 'starting'
}

/** Returns a member's state along with its reasons for standing down, escaped. */
export const describeState = (member: Member): string =>
  member.standDowns === undefined ? stateOf(member) : `standing down: ${printable(member.standDowns.join(', '))}`

const inWholeSeconds = (ms: number): string => formatDuration(Math.round(ms / 1000) * 1000)

export const formatAge = (ms: number): string => (ms < 1000 ? 'just now' : `${inWholeSeconds(ms)} ago`)

/** How late a run must be to show as overdue. Runs normally start within a second. */
export const overdueMs = 10_000

/** Formats the time until a job's next run. `ms` is negative if the run is late. */
export const formatNextRun = (ms: number): string => {
  if (ms < -overdueMs) return `${inWholeSeconds(-ms)} overdue`
  return ms < 1000 ? 'due now' : `in ${inWholeSeconds(ms)}`
}

/** Created lazily, because loading locale data would slow down importing the library. */
let compact: Intl.NumberFormat | undefined

export const formatCount = (count: number): string => {
  compact ??= new Intl.NumberFormat('en', { notation: 'compact', maximumSignificantDigits: 3 })
  return compact.format(Math.round(count * 10) / 10)
}

export const formatBytes = (bytes: number): string =>
  bytes < 2 ** 20 ? `${Math.ceil(bytes / 2 ** 10)} KiB` : `${formatCount(bytes / 2 ** 20)} MiB`

export const formatShare = (owners: number): string => `${formatCount(100 / owners)} %`
