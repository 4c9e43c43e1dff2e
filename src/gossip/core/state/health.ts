/**
 * Whether we can trust our view of key ownership after a pause. See `refreshViewAfterPause` for the rules.
 *
 * - `in-doubt`: we can't tell whether the pause was longer than our peers tolerate.
 * - `stale`: we have to assume that peers have taken over our keys.
 */
export type ViewStatus = 'fresh' | 'in-doubt' | 'stale'

/** Tracks what may be stale after this process's last long pause. */
export class LocalHealth {
  /** A message that arrives before this awake time may have been queued during the pause. */
  backlogUntilMs = -Infinity
  /** The earliest time at which the pause may have begun, on the monotonic clock. */
  pausedSinceMs = -Infinity
  /** ID of the last exchange or pull sent before a pause longer than `maxAnswerDelayMs`. */
  lastRequest = 0
  view: ViewStatus = 'fresh'
  /**
   * A peer last seen before this awake time may have left or failed so long ago that nobody gossips about it anymore.
   */
  outdatedBeforeMs = -Infinity
}
