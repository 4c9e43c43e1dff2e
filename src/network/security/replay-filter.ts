import type { KeyObject } from 'node:crypto'
import type { ClusterKey } from './key.js'
import type { SealedFrame } from './sealed-frame.js'

/** How many messages may overtake another one before it counts as a replay. */
const windowSize = 32

/**
 * The numbers of the messages that arrived from one run: accepts each number once.
 *
 * It remembers the latest ones. An older number is rejected, as it may have arrived before.
 */
export class ReplayWindow {
  /** Ascending. */
  readonly #seen: number[] = []

  /** @param rejectedUpTo Numbers up to this one are rejected from the start. */
  constructor(private rejectedUpTo: number) {}

  /** The highest number that arrived. */
  get latest(): number {
    return this.#seen.at(-1) ?? this.rejectedUpTo
  }

  /** Whether the number arrives for the first time; remembers it. */
  tryAccept(counter: number): boolean {
    if (counter <= this.rejectedUpTo) return false
    const seen = this.#seen
    let place = seen.length
    while (place > 0 && (seen[place - 1] as number) > counter) place--
    if (seen[place - 1] === counter) return false
    seen.splice(place, 0, counter)
    if (seen.length > windowSize) this.rejectedUpTo = seen.shift() as number
    return true
  }
}

interface KnownSender {
  readonly window: ReplayWindow
  /** The key of its latest message. */
  key: ClusterKey
  /** The secret of the run under that key. */
  secret: KeyObject
}

/** The runs from which authentic messages have arrived, with the numbers of these messages. */
export class ReplayFilter {
  readonly #runs = new Map<string, KnownSender>()
  /** The highest number that arrived from a run that is no longer remembered. */
  #droppedCounter = -1

  /** @param maxSenders The default is more than a cluster has nodes, so the filter drops only processes that have ended. */
  constructor(private readonly maxSenders = 32_768) {}

  /** The secret of a run. It is derived only if the run or its key is new. */
  secretOf(salt: string, key: ClusterKey): KeyObject {
    const run = this.#runs.get(salt)
    return run?.key === key ? run.secret : key.secretOf(salt, 'gossip')
  }

  /** Whether an authentic message arrives for the first time; remembers it. */
  tryAccept({ salt, counter }: SealedFrame, key: ClusterKey, secret: KeyObject): boolean {
    const run = this.#runs.get(salt) ?? this.#add(salt, key, secret)
    if (!run.window.tryAccept(counter)) return false
    run.key = key
    run.secret = secret
    return true
  }

  #add(salt: string, key: ClusterKey, secret: KeyObject): KnownSender {
    const run = { key, secret, window: new ReplayWindow(this.#droppedCounter) }
    if (this.#runs.size >= this.maxSenders) this.#dropOldest()
    this.#runs.set(salt, run)
    return run
  }

  /** Drops the half that was silent for longest. Their messages must not count as new again. */
  #dropOldest(): void {
    const byAge = [...this.#runs].sort(([, a], [, b]) => a.window.latest - b.window.latest)
    for (const [salt, { window }] of byAge.slice(0, byAge.length / 2)) {
      this.#runs.delete(salt)
      this.#droppedCounter = Math.max(this.#droppedCounter, window.latest)
    }
  }
}
