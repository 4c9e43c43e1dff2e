import { distinctUntilChanged, map, merge, type Observable, Subject, tap } from 'rxjs'
import { perform } from '../core/lib/operators.js'

/** A longer time between two checks means that this process was paused. Peers need a longer pause to declare it failed. */
const minPauseMs = 2500

interface ClockReading {
  readonly monotonicMs: number
  readonly wallMs: number
}

/** The signs that a node runs. */
interface Activity {
  readonly ticks$: Observable<unknown>
  readonly steps$: Observable<unknown>
  readonly trafficCounter: { readonly received: { readonly messages: number } }
}

/**
 * Notices that this process has not run for a while, so that its knowledge of the cluster is stale.
 *
 * Late timers alone are no pause, because a node that still handles gossip refutes each suspicion. If an overloaded process had to catch
 * up with all peers, that work would delay its timers again.
 */
export class PauseDetector {
  readonly #pauses = new Subject<number>()
  #lastCheck: ClockReading

  /** Emits during the first check after a pause. The value is the monotonic time of the last check before it, in ms. */
  readonly pauses$: Observable<number>

  constructor(
    { ticks$, steps$, trafficCounter }: Activity,
    private readonly clock: () => ClockReading,
  ) {
    this.#lastCheck = clock()
    // Other steps prove nothing, because code that blocks the event loop may write.
    const receptions$ = steps$.pipe(
      map(() => trafficCounter.received.messages),
      distinctUntilChanged(),
    )
    const checks$ = merge(ticks$, receptions$).pipe(perform(() => this.check()))
    // The time before the subscription is no pause.
    this.pauses$ = merge(this.#pauses, checks$).pipe(tap({ subscribe: () => this.check() }))
  }

  /** Call this before each decision that needs current knowledge, because after a pause any timer may run first. */
  check(): void {
    const before = this.#lastCheck
    const now = this.clock()
    this.#lastCheck = now
    // A suspension of the machine shows only in the wall clock.
    const elapsedMs = Math.max(now.monotonicMs - before.monotonicMs, now.wallMs - before.wallMs)
    if (elapsedMs > minPauseMs) this.#pauses.next(before.monotonicMs)
  }
}
