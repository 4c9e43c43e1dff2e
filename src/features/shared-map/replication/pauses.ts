import { type Observable, tap } from 'rxjs'
import { hostFor } from '../../../gossip/for-features.js'
import type { PeerName } from '../../../gossip/index.js'
import type { Instant } from '../../../lib/pure/clock.js'
import { msBetween, PauseDetector } from '../../common/pause-detector.js'
import type { MapContext } from '../context.js'

/**
 * The pauses of this process, and the messages that have waited for their end. An expiry travels as a duration, so a message that has
 * waited would make its values last too long.
 */
export class Pauses {
  /** Emits after each pause. `maxWaitMs` is right only while this has a subscriber. */
  readonly pauses$: Observable<unknown>
  readonly #detector: PauseDetector
  /** When the first pause since the last catch-up began; `undefined` if there was none. */
  #pausedSince: Instant | undefined
  /** The peers that have answered a request since the last pause. Such an answer follows the messages of its peer that have waited. */
  readonly #answered = new Set<PeerName>()

  constructor(private readonly context: MapContext) {
    this.#detector = new PauseDetector(hostFor(context.gossip), context.namespace.clock)
    this.pauses$ = this.#detector.pauses$.pipe(tap((since) => this.#notePause(since)))
  }

  /** Makes `pauses$` emit now if a pause has just ended. */
  check(): void {
    this.#detector.check()
  }

  /** The longest time that a message which this process now reads from a peer can have waited because of a pause. */
  maxWaitMs(peer: PeerName): number {
    this.check()
    if (this.#pausedSince === undefined || this.#answered.has(peer)) return 0
    return Math.ceil(msBetween(this.#pausedSince, this.context.namespace.clock()))
  }

  noteAnswer(peer: PeerName): void {
    this.#answered.add(peer)
  }

  noteCaughtUp(): void {
    this.#pausedSince = undefined
    this.#answered.clear()
  }

  #notePause(since: Instant): void {
    this.#pausedSince ??= since
    this.#answered.clear()
  }
}
