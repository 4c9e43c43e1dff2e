import { Subject } from 'rxjs'

/** A longer time between two checks means that this process was paused. Peers need a longer pause to declare it failed. */
const minPauseMs = 2500

interface ClockReading {
  readonly monotonicMs: number
  readonly wallMs: number
}

/** Notices that this process has not run for a while, so that its knowledge of the cluster is stale. */
export class PauseDetector {
  readonly #pauses = new Subject<number>()
  #lastCheck: ClockReading

  /** Emits during the first `check` after a pause. The value is the monotonic time of the last check before it, in ms. */
  readonly pauses$ = this.#pauses.asObservable()

  constructor(private readonly clock: () => ClockReading) {
    this.#lastCheck = clock()
  }

  /** Call this at each tick, and before each decision that needs current knowledge, because after a pause any timer may run first. */
  check(): void {
    const before = this.#lastCheck
    const now = this.clock()
    this.#lastCheck = now
    // A suspension of the machine shows only in the wall clock.
    const elapsedMs = Math.max(now.monotonicMs - before.monotonicMs, now.wallMs - before.wallMs)
    if (elapsedMs > minPauseMs) this.#pauses.next(before.monotonicMs)
  }
}
