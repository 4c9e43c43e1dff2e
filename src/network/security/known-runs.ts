import type { KeyObject } from 'node:crypto'
import type { ClusterKey } from './key.js'
import { ReplayWindow } from './replay-window.js'
import type { SealedFrame } from './sealed-frame.js'

/** How many runs are remembered: more than a cluster has nodes, so that only ended runs are dropped. */
const maxRuns = 32_768

interface KnownRun {
  readonly window: ReplayWindow
  /** The key of its latest message. */
  key: ClusterKey
  /** The secret of the run under that key. */
  secret: KeyObject
}

/** The runs from which authentic messages have arrived, with the numbers of these messages. */
export class KnownRuns {
  readonly #runs = new Map<string, KnownRun>()
  /** The highest number that arrived from a run that is no longer remembered. */
  #droppedCounter = -1

  /** The secret of a run. It is derived only if the run or its key is new. */
  secretOf(runId: string, key: ClusterKey): KeyObject {
    const run = this.#runs.get(runId)
    return run?.key === key ? run.secret : key.secretOf(runId)
  }

  /** Whether an authentic message arrives for the first time; remembers it. */
  tryAccept({ runId, counter }: SealedFrame, key: ClusterKey, secret: KeyObject): boolean {
    const run = this.#runs.get(runId) ?? this.#add(runId, key, secret)
    if (!run.window.tryAccept(counter)) return false
    run.key = key
    run.secret = secret
    return true
  }

  #add(runId: string, key: ClusterKey, secret: KeyObject): KnownRun {
    const run = { key, secret, window: new ReplayWindow(this.#droppedCounter) }
    if (this.#runs.size >= maxRuns) this.#dropOldest()
    this.#runs.set(runId, run)
    return run
  }

  /** Drops the half that was silent for longest. Their messages must not count as new again. */
  #dropOldest(): void {
    const byAge = [...this.#runs].sort(([, a], [, b]) => a.window.latest - b.window.latest)
    for (const [runId, { window }] of byAge.slice(0, byAge.length / 2)) {
      this.#runs.delete(runId)
      this.#droppedCounter = Math.max(this.#droppedCounter, window.latest)
    }
  }
}
