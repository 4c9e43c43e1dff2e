import { type Observable, tap } from 'rxjs'
import { hostFor } from '../../gossip/for-features.js'
import type { PeerName } from '../../gossip/index.js'
import { PauseDetector } from '../common/pause-detector.js'
import type { MapContext } from './context.js'

/**
 * The pauses of this process, and the messages that have waited for their end. An expiry travels as a duration, so a message that has
 * waited would make its values last too long.
 */
export class Pauses {
  /** Emits after each pause. `maxWaitMs` is right only while this has a subscriber. */
  readonly pauses$: Observable<unknown>
  readonly #detector: PauseDetector
  /** When the first pause since the last catch-up began, on the monotonic clock. `Infinity` if there was none. */
  #pausedSinceMs = Infinity
  /** The peers that have answered a request since the last pause. Such an answer follows the messages of its peer that have waited. */
  readonly #answered = new Set<PeerName>()

  constructor(private readonly context: MapContext) {
    this.#detector = new PauseDetector(hostFor(context.gossip), context.namespace.clock)
    this.pauses$ = this.#detector.pauses$.pipe(tap((sinceMs) => this.#notePause(sinceMs)))
  }

  /** Makes `pauses$` emit now if a pause has just ended. */
  check(): void {
    this.#detector.check()
  }

  /** The longest time that a message which this process now reads from a peer can have waited because of a pause. */
  maxWaitMs(peer: PeerName): number {
    this.check()
    if (this.#answered.has(peer)) return 0
    return Math.max(0, Math.ceil(this.context.namespace.clock().monotonicMs - this.#pausedSinceMs))
  }

  noteAnswer(peer: PeerName): void {
    this.#answered.add(peer)
  }

  noteCaughtUp(): void {
    this.#pausedSinceMs = Infinity
    this.#answered.clear()
  }

  #notePause(sinceMs: number): void {
    this.#pausedSinceMs = Math.min(this.#pausedSinceMs, sinceMs)
    this.#answered.clear()
  }
}
