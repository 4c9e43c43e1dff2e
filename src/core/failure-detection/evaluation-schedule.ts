import type { Context } from '../step.js'
import type { FailureDetector } from './failure-detector.js'
import type { Reachability } from './reachability.js'

/**
 * Schedules the failure detector. An evaluation is due when an ack is overdue, a suspicion expires, or a probe must be
 * repeated.
 */
export class EvaluationSchedule {
  #nextMs = Infinity

  constructor(
    private readonly context: Context,
    private readonly reachability: Reachability,
    private readonly detector: FailureDetector,
  ) {}

  /** When the next evaluation is due, on the monotonic clock, if nothing happens before; `Infinity` for never. */
  get nextMs(): number {
    return this.#nextMs
  }

  /**
   * Call it after each input. If the input makes an evaluation due, it runs at once. An evaluation that was already due
   * waits for its timer, because `PauseDetector` measures overload by the delay of that timer.
   */
  follow(isEvaluation: boolean): void {
    const nowMs = this.context.now.monotonicMs
    const isAwaited = this.#nextMs <= nowMs
    const dueMs = this.#dueMs()
    if (isEvaluation || (!isAwaited && dueMs <= nowMs)) {
      this.reachability.noticeLate()
      this.detector.evaluate()
      this.reachability.giveUp()
      this.#nextMs = this.#dueMs()
    } else if (dueMs > nowMs) this.#nextMs = dueMs
  }

  #dueMs(): number {
    return Math.min(this.reachability.nextMs, this.detector.nextMs)
  }
}
