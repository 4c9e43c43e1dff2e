import { Backoff } from '../../lib/backoff.js'

/** After a disagreement a node waits for up to this many rounds before it assumes agreement again. */
const maxWaitRounds = 8

/**
 * Whether other nodes are likely to have the same membership list, or the same versions, as this node. Then a digest can be shorter.
 *
 * Agreement is likely if nothing changed for some rounds. A node that disagreed gets a longer digest that every node can read, and the
 * next attempt follows one round later, then two, and so on.
 */
export class LikelyAgreement {
  readonly #backoff: Backoff
  readonly #settledAfterMs: number

  /** @param settledAfterRounds For how many rounds nothing must have changed. */
  constructor(roundIntervalMs: number, settledAfterRounds: number) {
    this.#backoff = new Backoff(roundIntervalMs, maxWaitRounds * roundIntervalMs)
    this.#settledAfterMs = settledAfterRounds * roundIntervalMs
  }

  isLikely(changedMs: number, nowMs: number): boolean {
    return !this.#backoff.isActive(nowMs) && nowMs >= changedMs + this.#settledAfterMs
  }

  agreed(): void {
    this.#backoff.succeeded()
  }

  disagreed(nowMs: number): void {
    this.#backoff.failed(nowMs)
  }
}
