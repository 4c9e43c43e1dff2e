import type { KeyObject } from 'node:crypto'
import type { ClusterKey } from './key.js'
import { counterAt } from './message-counter.js'
import { ReplayWindow } from './replay-window.js'
import type { SealedFrame } from './sealed-frame.js'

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
 * it was sent after this node started, or if it is addressed to this run. See `SealingCodec`.
 */
export class KnownRuns {
  readonly #runs = new Map<string, KnownRun>()
  /** The number of a message that was sent when this node started. */
  readonly #startCounter: number
  /** The highest number that arrived from a run that is no longer remembered. */
  #droppedCounter = -1

  constructor(startedWallMs: number) {
    this.#startCounter = counterAt(startedWallMs)
  }

  get(runId: string): KnownRun | undefined {
    return this.#runs.get(runId)
  }

  /** Whether a message of an unknown run was sent after this node started, and cannot have arrived before. */
  isFresh({ counter, isAddressed }: SealedFrame): boolean {
    return counter > this.#droppedCounter && (isAddressed || counter >= this.#startCounter)
  }

  /** Accepts the first message of a run. Earlier messages of that run may be recordings: they are rejected from now on. */
  add(runId: string, key: ClusterKey, secret: KeyObject, counter: number): void {
    const window = new ReplayWindow(Math.max(this.#droppedCounter, Math.min(this.#startCounter, counter) - 1))
    window.tryAccept(counter)
    if (this.#runs.size >= maxRuns) this.#dropOldest()
    this.#runs.set(runId, { key, secret, window })
  }

  /** Drops the half that was silent for longest. What they sent must not count as fresh again. */
  #dropOldest(): void {
    const byAge = [...this.#runs].sort(([, a], [, b]) => a.window.latest - b.window.latest)
    for (const [runId, { window }] of byAge.slice(0, byAge.length / 2)) {
      this.#runs.delete(runId)
      this.#droppedCounter = Math.max(this.#droppedCounter, window.latest)
    }
  }
}
