import type { Random } from './random.js'

/** The limit on the retry delay starts at `firstMs` and doubles up to `maxMs`. */
export interface BackoffRange {
  readonly firstMs: number
  readonly maxMs: number
}

/**
 * Returns how long to wait after `failures` consecutive failures, in whole milliseconds. The limit starts at `firstMs`
 * and doubles up to `maxMs`. The wait is a random 50% to 100% of the limit, so processes that fail together don't retry
 * together. This is "equal jitter" in Brooker, "Exponential Backoff And Jitter" (2015). Without `random`, returns the
 * full limit.
 */
export const backoffMs = (failures: number, { firstMs, maxMs }: BackoffRange, random: Random = () => 0): number => {
  const limitMs = Math.min(maxMs, firstMs * 2 ** (failures - 1))
  return Math.ceil(limitMs * (1 - random() / 2))
}
