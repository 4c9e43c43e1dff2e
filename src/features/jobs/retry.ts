import { backoffMs } from '../../lib/pure/backoff.js'
import type { Random } from '../../lib/pure/random.js'
import { checkOptions, maxTimerMs, numberIn, wholeNumberIn } from '../../lib/arguments.js'

/**
 * How a job is retried after it has failed: with exponential backoff and jitter. Each wait is a random time between
 * half of the delay and the whole delay. With the defaults, the retries last for about a day.
 *
 * @example retry: { maxRetries: 3, firstDelayMs: 10_000 } // four attempts, up to 10, 20 and 40 s apart
 */
export interface RetryOptions {
  /**
   * How many retries may follow the first failure. A whole number; `0` turns retries off.
   *
   * @defaultValue `200`
   */
  readonly maxRetries?: number | undefined
  /**
   * The delay before the first retry, in milliseconds. It doubles with each further failure.
   *
   * @defaultValue `1000`
   */
  readonly firstDelayMs?: number | undefined
  /**
   * The longest delay, in milliseconds.
   *
   * @defaultValue `600000`, or `firstDelayMs` if that is longer.
   */
  readonly maxDelayMs?: number | undefined
}

/** The option `retry`, validated and with its defaults. */
export interface RetryPolicy {
  readonly maxRetries: number
  /** The wait before the next attempt, after `failures` failed ones. */
  delayMs(failures: number, random: Random): number
}

/** Throws a `ConfigError` for an invalid option. */
export const retryPolicyOf = (options: RetryOptions = {}): RetryPolicy => {
  const aDelay = numberIn(1, maxTimerMs)
  checkOptions('"retry"', options, { maxRetries: wholeNumberIn(0), firstDelayMs: aDelay, maxDelayMs: aDelay }, 'retry.')
  const { maxRetries = 200, firstDelayMs = 1000, maxDelayMs = Math.max(600_000, firstDelayMs) } = options
  const range = { firstMs: firstDelayMs, maxMs: maxDelayMs }
  return { maxRetries, delayMs: (failures, random) => backoffMs(failures, range, random) }
}
