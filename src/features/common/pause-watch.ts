import { merge, type Observable, Subject, tap } from 'rxjs'
import { hostFor } from '../../gossip/for-features.js'
import type { Gossip } from '../../gossip/index.js'
import { memoizeByIdentity } from '../../lib/memoize.js'
import type { Instant } from '../../lib/pure/clock.js'
import { perform } from '../../lib/pure/operators.js'
import { PauseDetector } from './pause-detector.js'

/** A detector reads the clock on every step and tick, so a node has only one, however many maps it has open. */
const detectorOf = memoizeByIdentity(
  (gossip: Gossip) => new PauseDetector(hostFor(gossip), gossip.namespace('pauses').clock),
)

/**
 * One feature's view of its node's `PauseDetector`. The detector tells the features about a pause one by one, and the
 * first may run application code that calls another. Each watch therefore remembers which pause it last reported.
 */
export class PauseWatch {
  readonly #detector: PauseDetector
  readonly #pauses = new Subject<Instant>()
  #reported: Instant | undefined
  /** Emits once per pause, with the time of the last tick before it began. Skips pauses that ended before subscribing. */
  readonly pauses$: Observable<Instant>

  constructor(gossip: Gossip) {
    this.#detector = detectorOf(gossip)
    const detected$ = this.#detector.pauses$.pipe(perform(() => this.#report()))
    this.pauses$ = merge(this.#pauses, detected$).pipe(tap({ subscribe: () => this.check() }))
  }

  /** Makes `pauses$` emit now if a pause has just ended. Call this before any decision that needs fresh state. */
  check(): void {
    this.#detector.check()
    this.#report()
  }

  #report(): void {
    const { latest } = this.#detector
    if (latest === undefined || latest === this.#reported) return
    this.#reported = latest
    this.#pauses.next(latest)
  }
}
