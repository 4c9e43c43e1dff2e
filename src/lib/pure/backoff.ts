import type { Random } from './random.js'

/** The maximum delay after the first failure, and the cap on the delay after later failures. */
export interface BackoffRange {
  readonly firstMs: number
  readonly maxMs: number
}

/**
 * Exponential backoff with jitter: the wait after `failures` consecutive failures, in whole milliseconds. The limit begins at
 * `firstMs` and doubles up to `maxMs`. The wait is a random time in the upper half of the limit, so that processes that have failed
 * together do not retry together. This is "equal jitter" in Brooker, "Exponential Backoff And Jitter" (2015).
 * Without `random`, the wait is the limit itself.
 */
export const backoffMs = (failures: number, { firstMs, maxMs }: BackoffRange, random: Random = () => 0): number => {
  const limitMs = Math.min(maxMs, firstMs * 2 ** (failures - 1))
  return Math.ceil(limitMs * (1 - random() / 2))
}
