import { merge, type Observable, Subject, tap } from 'rxjs'
import { perform } from '../../lib/pure/operators.js'
import type { Clock, Instant } from '../../lib/pure/clock.js'

/** A frozen machine accepts no connections, and its peers need more than this time to declare it failed. */
const minPauseMs = 2500

interface WatchedNode {
  readonly ticks$: Observable<unknown>
  readonly steps$: Observable<unknown>
  readonly settings: { readonly pauseToleranceMs: number }
}

/**
 * Notices that the peers may have declared this process failed, so that its knowledge of the cluster is stale.
 *
 * Steps between two late ticks show that the process is only busy, and peers tolerate that for `pauseToleranceMs`. It must not catch up
 * without need, because that work would delay its ticks again.
 */
export class PauseDetector {
  readonly #pauses = new Subject<Instant>()
  readonly #toleranceMs: number
  #lastCheck: Instant
  /** The last check, or the last step that has followed it without a pause. */
  #lastActivity: Instant

  /** Emits during the first check after a pause, at the latest with a tick. The value is the time of the check before. */
  readonly pauses$: Observable<Instant>

  constructor(
    { ticks$, steps$, settings }: WatchedNode,
    private readonly clock: Clock,
  ) {
    this.#toleranceMs = Math.max(minPauseMs, settings.pauseToleranceMs)
    this.#lastCheck = clock()
    this.#lastActivity = this.#lastCheck
    const checks$ = ticks$.pipe(perform(() => this.check()))
    const activity$ = steps$.pipe(perform(() => this.#noteActivity()))
    // The time before the subscription is no pause.
    this.pauses$ = merge(this.#pauses, checks$, activity$).pipe(tap({ subscribe: () => this.check() }))
  }

  /** Call this before each decision that needs current knowledge, because after a pause any timer may run first. */
  check(): void {
    const before = this.#lastCheck
    const now = this.clock()
    const isPause = msBetween(this.#lastActivity, now) > minPauseMs || msBetween(before, now) > this.#toleranceMs
    this.#lastCheck = now
    this.#lastActivity = now
    if (isPause) this.#pauses.next(before)
  }

  #noteActivity(): void {
    const now = this.clock()
    if (msBetween(this.#lastActivity, now) <= minPauseMs) this.#lastActivity = now
  }
}

/** A suspension of the machine shows only in the wall clock. */
export const msBetween = (before: Instant, now: Instant): number =>
  Math.max(now.monotonicMs - before.monotonicMs, now.wallMs - before.wallMs)
