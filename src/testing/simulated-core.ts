import type { SchedulerLike } from 'rxjs'

/**
 * A CPU core that simulated processes share. Each message and timer occupies it for `costMs`. Other work waits in a
 * FIFO queue.
 *
 * This simulates overload: timers fire late, and replies are read late.
 *
 * @example
 * const cluster = new SimulatedCluster({ inputCostMs: 1 })
 * cluster.startMany(['a', 'b', 'c'])
 * cluster.core.costMs = 100 // from now on ten inputs fill a second
 * cluster.advanceBy(10_000)
 * cluster.core.lateMs // how long the next one has to wait
 */
export class SimulatedCore {
  #freeAtMs = 0
  #busyMs = 0
  #mostLateMs = 0

  /** @param costMs The CPU time of each message and timer. It may be changed at any time. */
  constructor(
    private readonly scheduler: SchedulerLike,
    public costMs = 0,
  ) {}

  /** The total CPU time so far, including queued work. */
  get busyMs(): number {
    return this.#busyMs
  }

  /** How long new work would wait. */
  get lateMs(): number {
    return Math.max(0, this.#freeAtMs - this.scheduler.now())
  }

  /** The longest wait so far. */
  get mostLateMs(): number {
    return this.#mostLateMs
  }

  /** Runs the work as soon as the core is free. */
  run(work: () => void): void {
    const { lateMs } = this
    this.#freeAtMs = this.scheduler.now() + lateMs + this.costMs
    this.#busyMs += this.costMs
    this.#mostLateMs = Math.max(this.#mostLateMs, lateMs)
    if (lateMs === 0) work()
    else this.scheduler.schedule(work, lateMs)
  }
}
