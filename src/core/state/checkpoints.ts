/** Remembers roughly which max version a map had some time ago, with two checkpoints. */
export class Checkpoints {
  #olderVersion: number
  #newerVersion: number
  /** When the newer checkpoint was taken. */
  #takenMs: number
  /** When the map last changed. */
  #changedMs: number

  /** @param version The max version when this node learned of the map. Everything up to there counts as old. */
  constructor(
    version: number,
    private readonly startedMs: number,
  ) {
    this.#olderVersion = version
    this.#newerVersion = version
    this.#takenMs = startedMs
    this.#changedMs = startedMs
  }

  /**
   * Records that the map advances beyond `version`, with a delta from a node that has everything up to
   * `senderMaxVersion`.
   *
   * All of the sender's versions count as old in two cases. During the first `spanMs`, the node that introduced the
   * peer may have had only a part of its map. After `spanMs` without a change, this node may have been disconnected.
   */
  advance(version: number, senderMaxVersion: number, nowMs: number, spanMs: number): void {
    if (nowMs - this.startedMs < spanMs || nowMs - this.#changedMs >= spanMs) {
      this.#newerVersion = Math.max(this.#newerVersion, senderMaxVersion)
      this.#olderVersion = this.#newerVersion
      this.#takenMs = nowMs
    } else if (nowMs - this.#takenMs >= spanMs) {
      this.#olderVersion = this.#newerVersion
      this.#newerVersion = Math.max(this.#newerVersion, version)
      this.#takenMs = nowMs
    }
    this.#changedMs = nowMs
  }

  /** The max version between one and two `spanMs` ago. `version`: the current one. */
  versionBefore(version: number, nowMs: number, spanMs: number): number {
    if (nowMs - this.#changedMs >= spanMs) return version
    return nowMs - this.#takenMs >= spanMs ? this.#newerVersion : this.#olderVersion
  }
}
