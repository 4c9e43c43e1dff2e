import { toSlot } from '../../../lib/process-scheduler.js'
import { setIoTimeout } from '../io-timeout.js'

/** A connection with a deadline. */
export interface Watched {
  /** On the clock of `performance.now()`; `Infinity` for never. */
  readonly dueMs: number
  /** Called when the deadline has passed. */
  readonly overdue: () => void
}

/**
 * One timer for the deadlines of all connections. Each message postpones a deadline, and that costs nothing. Only a deadline
 * before all others resets the timer. The timer never keeps the process alive.
 */
export class Watchdog {
  #cancelTimeout: (() => void) | undefined
  #wakesAtMs = Infinity

  constructor(private readonly watched: Iterable<Watched>) {}

  /** Registers a new deadline. */
  expect(dueMs: number): void {
    if (dueMs >= this.#wakesAtMs) return
    this.#cancelTimeout?.()
    this.#wakesAtMs = dueMs
    const ms = toSlot(Math.ceil(dueMs - performance.now()))
    this.#cancelTimeout = setIoTimeout(ms, () => this.#check(), { keepsAlive: false })
  }

  #check(): void {
    this.#wakesAtMs = Infinity
    const nowMs = performance.now()
    for (const one of this.watched) if (one.dueMs <= nowMs) one.overdue()
    let nextMs = Infinity
    for (const { dueMs } of this.watched) nextMs = Math.min(nextMs, dueMs)
    this.expect(nextMs)
  }
}
