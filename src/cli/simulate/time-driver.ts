import { setImmediate } from 'node:timers/promises'
import type { VirtualScheduler } from '../../testing/virtual-scheduler.js'

/** Receives the progress, from 0 to 1, and the current phase. */
export type Progress = (share: number, doing: string) => void

/** The user wants the simulation to end. */
export class Interrupted extends Error {
  override name = 'Interrupted'
  constructor() {
    super('interrupted')
  }
}

/** Virtual time advances in steps of this length. It does not affect the measurements. */
const sliceMs = 25
/** How often the simulation yields to the event loop, for signals and the progress bar. */
const yieldIntervalMs = 50

/** Advances virtual time without blocking the event loop. */
export class TimeDriver {
  #lookedUpAt = performance.now()

  constructor(
    private readonly scheduler: VirtualScheduler,
    private readonly progress: Progress,
    private readonly signal?: AbortSignal,
  ) {}

  /**
   * Advances time until the condition holds, or for `withinMs`. This phase is `share` of the total progress. The
   * condition may return its own progress instead of a boolean.
   */
  async until(done: () => number, withinMs: number, doing: string, share: readonly [number, number]): Promise<void> {
    const startMs = this.scheduler.now()
    const [from, to] = share
    for (;;) {
      const part = Math.min(1, done())
      const passed = this.scheduler.now() - startMs
      await this.yieldIfDue(from + (to - from) * part, doing)
      if (part >= 1 || passed >= withinMs) return
      this.scheduler.advanceBy(Math.min(sliceMs, withinMs - passed))
    }
  }

  async pass(ms: number, doing: string, share: readonly [number, number]): Promise<void> {
    const startMs = this.scheduler.now()
    await this.until(() => (this.scheduler.now() - startMs) / Math.max(1, ms), ms, doing, share)
  }

  /** Runs the steps of an iterator without advancing time. */
  async through(pieces: Iterator<unknown>, doing: string): Promise<void> {
    while (pieces.next().done !== true) await this.yieldIfDue(0, doing)
  }

  /** Yields to the event loop if that is due. */
  async yieldIfDue(share: number, doing: string): Promise<void> {
    if (performance.now() - this.#lookedUpAt < yieldIntervalMs) return
    this.progress(share, doing)
    await setImmediate()
    if (this.signal?.aborted === true) throw new Interrupted()
    this.#lookedUpAt = performance.now()
  }
}
