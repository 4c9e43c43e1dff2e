import { Subject } from 'rxjs'
import type { Delay } from '../failure-detection/local-health.js'

/**
 * Tells the protocol about delays, at a cost that doesn't depend on the number of inputs.
 *
 * Once a timer is overdue, every input is late until the timers run, and a burst of writes can have 100,000 inputs. We
 * report the first one immediately, add up the rest, and report their sum once per `intervalMs` and when the timers run.
 */
export class DelayReports {
  readonly #delays = new Subject<Delay>()
  readonly delays$ = this.#delays.asObservable()
  /** When we last reported a delay, on the monotonic clock. */
  #reportedMs = -Infinity
  #unreportedMs = 0

  constructor(private readonly intervalMs: number) {}

  /** Records the delay before an input, even if it's zero. `runsTimers` means that this input ends the delay. */
  note(delay: Delay, monotonicMs: number, runsTimers: boolean): void {
    const lostMs = this.#unreportedMs + delay.lostMs
    const isDue = runsTimers || delay.suspendedMs > 0 || monotonicMs - this.#reportedMs > this.intervalMs
    this.#unreportedMs = isDue ? 0 : lostMs
    if (!isDue || (delay.lostMs === 0 && delay.suspendedMs === 0)) return
    this.#reportedMs = monotonicMs
    this.#delays.next({ ...delay, lostMs })
  }
}
