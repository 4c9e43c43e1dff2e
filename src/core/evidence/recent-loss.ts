import { lossMemoryRounds } from '../tuning.js'

/**
 * Whether the network has lost a message of this node lately, and whether it has delayed one.
 *
 * Silence proves neither, because the peer may have stalled or crashed. A message was lost if only its repetition was answered.
 */
export class RecentLoss {
  readonly #memoryMs: number
  #lostMs = -Infinity
  #delayedMs = -Infinity

  constructor(roundIntervalMs: number) {
    this.#memoryMs = lossMemoryRounds * roundIntervalMs
  }

  lost(nowMs: number): void {
    this.#lostMs = nowMs
  }

  /** An answer came after its timeout. */
  delayed(nowMs: number): void {
    this.#delayedMs = nowMs
  }

  hasLost(nowMs: number): boolean {
    return nowMs - this.#lostMs < this.#memoryMs
  }

  /** Whether to send writes more than once. A late answer may have waited on a full link, where that would do harm. */
  needsRedundancy(nowMs: number): boolean {
    return this.hasLost(nowMs) && nowMs - this.#delayedMs >= this.#memoryMs
  }
}
