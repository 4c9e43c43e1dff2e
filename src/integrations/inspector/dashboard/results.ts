// The results of requests and commands, by code.
import type { Counts } from '../message.js'
import { formatCount } from '../../../features/common/words.js'

/** A refusal is an answer of the application, and no failure. */
const onlyFailures = ({ OK: _, REFUSED: __, ...failures }: Counts): Counts => failures

export const sumOf = (results: Counts): number => Object.values(results).reduce((sum, count) => sum + count, 0)

export const failuresOf = (results: Counts): number => sumOf(onlyFailures(results))

/** The count of each code, the highest first. Empty without failures. */
export const failureText = (results: Counts): string =>
  Object.entries(onlyFailures(results))
    .sort(([, a], [, b]) => b - a)
    .map(([code, count]) => `${formatCount(count)} ${code}`)
    .join(', ')
