import type { Settings } from '../settings.js'

/** Time that passed while one of this node's own timers was due, in milliseconds. */
export interface Delay {
  /** The part that was not reported before. */
  readonly newMs: number
  /** How long the process handled no input at all; 0 if it kept handling inputs. */
  readonly pausedMs: number
  /** How late this timer is, pauses excluded; 0 if the input is not a timer. */
  readonly lateMs: number
}

/**
 * Notices that this process was paused (garbage collection, a blocked event loop, a suspended machine) or is overloaded.
 *
 * A running node has a heartbeat each `heartbeatIntervalMs`, and an evaluation when one is due. Such a timer is late after
 * half an `evaluationIntervalMs`. If no other input was handled meanwhile, the process was paused. Otherwise it is overloaded.
 */
export class PauseDetector {
  readonly #toleranceMs: number
  readonly #heartbeatMs: number
  /** The last input. */
  #lastMs: number
  /** The last heartbeat or evaluation. */
  #timerMs: number
  /** Pauses since then. */
  #pausedMs = 0
  /** Delays up to that time were reported. */
  #reportedMs: number

  constructor(
    { evaluationIntervalMs, heartbeatIntervalMs }: Pick<Settings, 'evaluationIntervalMs' | 'heartbeatIntervalMs'>,
    nowMs: number,
  ) {
    this.#toleranceMs = evaluationIntervalMs / 2
    this.#heartbeatMs = heartbeatIntervalMs
    this.#lastMs = nowMs
    this.#timerMs = nowMs
    this.#reportedMs = nowMs
  }

  /** The time since the last input. */
  idleMs(nowMs: number): number {
    return nowMs - this.#lastMs
  }

  /**
   * To be called with each input. Returns `undefined` if no timer is late. `evaluationMs`: when the next evaluation was due; `isTimer`:
   * whether this input is a heartbeat or an evaluation.
   */
  notice(nowMs: number, evaluationMs: number, isTimer: boolean): Delay | undefined {
    const dueMs = Math.min(this.#timerMs + this.#heartbeatMs, evaluationMs)
    const delay = nowMs - dueMs > this.#toleranceMs ? this.#delay(nowMs, dueMs, isTimer) : undefined
    this.#lastMs = nowMs
    if (!isTimer) return delay
    this.#timerMs = nowMs
    this.#pausedMs = 0
    return delay
  }

  #delay(nowMs: number, dueMs: number, isTimer: boolean): Delay {
    const newMs = nowMs - Math.max(dueMs, this.#reportedMs)
    this.#reportedMs = nowMs
    const idleMs = nowMs - Math.max(dueMs, this.#lastMs)
    const pausedMs = idleMs > this.#toleranceMs ? idleMs : 0
    this.#pausedMs += pausedMs
    const lateMs = isTimer ? nowMs - Math.max(dueMs, this.#timerMs) - this.#pausedMs : 0
    return { newMs, pausedMs, lateMs }
  }
}
