/** Returns a replica's lag once we've heard of `heardVersion`, or `undefined` if it isn't behind. */
export const lagAfter = (
  lag: Lag | undefined,
  heardVersion: number,
  heldVersion: number,
  nowMs: number,
): Lag | undefined => {
  lag?.update(heardVersion, heldVersion, nowMs)
  const isBehind = (lag?.heardVersion ?? heardVersion) > heldVersion
  return isBehind ? (lag ?? new Lag(heardVersion, nowMs)) : undefined
}

/**
 * Measures how far a replica is behind the latest version we've heard of.
 *
 * A steady writer's replica is always slightly behind, so the time since it was last complete would be misleading.
 * Instead, we time the wait for one specific version. When that version arrives, we start waiting for the highest
 * version we know of.
 */
export class Lag {
  heardVersion: number
  #heardMs: number
  #awaitedVersion: number
  #awaitedSinceMs: number
  /** How long the previous wait took. Without this, a slow replica's lag would keep resetting to 0. */
  #waitedMs = 0
  #passedMs = -Infinity

  constructor(heardVersion: number, nowMs: number) {
    this.heardVersion = heardVersion
    this.#awaitedVersion = heardVersion
    this.#heardMs = nowMs
    this.#awaitedSinceMs = nowMs
  }

  /** Records that another node has `heardVersion`, and that the replica has `heldVersion`. */
  update(heardVersion: number, heldVersion: number, nowMs: number): void {
    if (heardVersion > this.heardVersion) {
      this.heardVersion = heardVersion
      this.#heardMs = nowMs
    }
    if (heldVersion < this.#awaitedVersion) return
    const waitedMs = nowMs - this.#awaitedSinceMs
    if (waitedMs >= this.#waitedMs / 2) this.#passedMs = this.#awaitedSinceMs
    this.#waitedMs = waitedMs
    this.#awaitedVersion = this.heardVersion
    this.#awaitedSinceMs = this.#heardMs
  }

  /**
   * When we heard of the last awaited version that the replica has reached.
   *
   * Reaching a version doesn't prove that we have every earlier renewal, because renewing again moves a key to the end
   * of the backlog. Only clearing the backlog does. So a wait doesn't count if it took less than half as long as the
   * previous one, which suggests that the backlog is about to clear.
   */
  get passedMs(): number {
    return this.#passedMs
  }

  /** The current wait, or the previous one if it took longer. */
  durationMs(nowMs: number): number {
    return Math.max(this.#waitedMs, nowMs - this.#awaitedSinceMs)
  }
}
