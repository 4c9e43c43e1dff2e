// Helpers for request counts, grouped by result code.
import type { Counts } from '../message.js'
import { formatCount } from '../../../features/common/words.js'

const onlyFailures = ({ OK: _, ...failures }: Counts): Counts => failures

export const sumOf = (results: Counts): number => Object.values(results).reduce((sum, count) => sum + count, 0)

export const failuresOf = (results: Counts): number => sumOf(onlyFailures(results))

/** Formats the count per error code, highest first. Empty if nothing failed. */
export const failureText = (results: Counts): string =>
  Object.entries(onlyFailures(results))
    .sort(([, a], [, b]) => b - a)
    .map(([code, count]) => `${formatCount(count)} ${code}`)
    .join(', ')
