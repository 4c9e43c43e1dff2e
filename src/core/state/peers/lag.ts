/**
 * How far a replica is behind: another node has a version of the peer that this node lacks.
 *
 * A replica of a steady writer is always a little behind. So the lag is not the time since the replica was last complete, but the time
 * that the node waits for one version. When that version arrives, the node waits for the highest one that it has heard of.
 */
export class Lag {
  /** The highest version that any node is known to have. */
  heardVersion: number
  #heardMs: number
  #awaitedVersion: number
  #awaitedSinceMs: number
  /** How long the previous wait took. Without it, the lag of a slow replica would start from 0 again and again. */
  #waitedMs = 0

  constructor(heardVersion: number, nowMs: number) {
    this.heardVersion = this.#awaitedVersion = heardVersion
    this.#heardMs = this.#awaitedSinceMs = nowMs
  }

  /** Records that another node has `heardVersion`, and that the replica has `heldVersion`. */
  update(heardVersion: number, heldVersion: number, nowMs: number): void {
    if (heardVersion > this.heardVersion) {
      this.heardVersion = heardVersion
      this.#heardMs = nowMs
    }
    if (heldVersion < this.#awaitedVersion) return
    this.#waitedMs = nowMs - this.#awaitedSinceMs
    this.#awaitedVersion = this.heardVersion
    this.#awaitedSinceMs = this.#heardMs
  }

  /** The current wait, or the previous one if it took longer. */
  durationMs(nowMs: number): number {
    return Math.max(this.#waitedMs, nowMs - this.#awaitedSinceMs)
  }
}
