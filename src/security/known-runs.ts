import type { KeyObject } from 'node:crypto'
import type { ClusterKey } from './key.js'
import { counterAt } from './message-counter.js'
import { ReplayWindow } from './replay-window.js'

/** How many runs are remembered: more than a cluster has nodes, so that only ended runs are dropped. */
const maxRuns = 32_768

/** A run of another node, from which messages arrived. */
export interface KnownRun {
  readonly window: ReplayWindow
  /** The key of its latest message. */
  key: ClusterKey
  /** The secret of the run under that key. */
  secret: KeyObject
}

/**
 * The runs from which this node has accepted messages.
 *
 * A run that is not known here may have ended long ago, and its message may be a recording. So its first message counts only if
 * it was sent after this node started, or if it answers a digest of this node. See `SealingCodec`.
 */
export class KnownRuns {
  readonly #runs = new Map<string, KnownRun>()
  /** Messages of unknown runs up to this number may be recordings. */
  #oldestFresh: number

  constructor(startedWallMs: number) {
    this.#oldestFresh = counterAt(startedWallMs)
  }

  get(runId: string): KnownRun | undefined {
    return this.#runs.get(runId)
  }

  /** Whether a message of an unknown run was sent after this node started, by the clocks of both. */
  isFresh(counter: number): boolean {
    return counter >= this.#oldestFresh
  }

  /** Accepts the first message of a run. Earlier messages of that run may be recordings: they are rejected from now on. */
  add(runId: string, key: ClusterKey, secret: KeyObject, counter: number): void {
    const window = new ReplayWindow(Math.min(this.#oldestFresh, counter) - 1)
    window.tryAccept(counter)
    if (this.#runs.size >= maxRuns) this.#dropOldest()
    this.#runs.set(runId, { key, secret, window })
  }

  /** Drops the half that was silent for longest. What they sent must not count as fresh again. */
  #dropOldest(): void {
    const byAge = [...this.#runs].sort(([, a], [, b]) => a.window.latest - b.window.latest)
    for (const [runId, { window }] of byAge.slice(0, byAge.length / 2)) {
      this.#runs.delete(runId)
      this.#oldestFresh = Math.max(this.#oldestFresh, window.latest + 1)
    }
  }
}
