import { type Observable, tap } from 'rxjs'
import type { PeerName } from '../../../gossip/index.js'
import { type Instant, sleptMsBetween } from '../../../lib/pure/clock.js'
import { minPauseMs } from '../../common/pause-detector.js'
import { PauseWatch } from '../../common/pause-watch.js'
import type { MapContext } from '../context.js'

/**
 * Tracks process pauses and how long they may have delayed incoming messages. Expiries are sent as TTLs, which we count
 * from when we read the message. Without a correction, values that arrived during a pause would live too long.
 */
export class Pauses {
  /** Emits after each pause. `maxWaitMs` is only accurate while this stream has a subscriber. */
  readonly pauses$: Observable<unknown>
  readonly #watch: PauseWatch
  /** The start time of the first pause since we last caught up, or `undefined` if we haven't paused. */
  #pausedSince: Instant | undefined
  /**
   * Peers that have responded since the last pause. Anything they sent during the pause arrived before that response,
   * so their later messages need no correction.
   */
  readonly #answered = new Set<PeerName>()

  constructor(private readonly context: MapContext) {
    this.#watch = new PauseWatch(context.gossip)
    this.pauses$ = this.#watch.pauses$.pipe(tap((since) => this.#notePause(since)))
  }

  /** Makes `pauses$` emit now if a pause has just ended. */
  check(): void {
    this.#watch.check()
  }

  /**
   * Returns an upper bound on how long our own pauses have delayed the message that we're now reading from this peer.
   */
  maxWaitMs(peer: PeerName): number {
    this.check()
    if (this.#pausedSince === undefined || this.#answered.has(peer)) return 0
    return Math.ceil(this.#elapsedMs(this.#pausedSince))
  }

  noteAnswer(peer: PeerName): void {
    this.#answered.add(peer)
  }

  noteCaughtUp(): void {
    this.#pausedSince = undefined
    this.#answered.clear()
  }

  #notePause(since: Instant): void {
    // The detector also reports a forward clock step, but that doesn't delay any messages.
    if (this.#elapsedMs(since) <= minPauseMs) return
    this.#pausedSince ??= since
    this.#answered.clear()
  }

  #elapsedMs(since: Instant): number {
    const now = this.context.namespace.clock()
    return now.monotonicMs - since.monotonicMs + sleptMsBetween(since, now)
  }
}
