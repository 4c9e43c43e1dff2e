import { setImmediate } from 'node:timers/promises'
import type { VirtualScheduler } from '../../testing/virtual-scheduler.js'

/** Receives the progress, from 0 to 1, and the current phase. */
export type Progress = (share: number, phase: string) => void

/** The user has interrupted the simulation. */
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
  #yieldedAtMs = performance.now()

  constructor(
    private readonly scheduler: VirtualScheduler,
    private readonly progress: Progress,
    private readonly signal?: AbortSignal,
  ) {}

  /**
   * Advances time until `done` returns 1, or for `withinMs`. `done` returns the progress of this phase, and `share` is the
   * range of the total progress that the phase covers.
   */
  async until(done: () => number, withinMs: number, phase: string, share: readonly [number, number]): Promise<void> {
    const startMs = this.scheduler.now()
    const [from, to] = share
    for (;;) {
      const part = Math.min(1, done())
      const passed = this.scheduler.now() - startMs
      await this.yieldIfDue(from + (to - from) * part, phase)
      if (part >= 1 || passed >= withinMs) return
      this.scheduler.advanceBy(Math.min(sliceMs, withinMs - passed))
    }
  }

  async pass(ms: number, phase: string, share: readonly [number, number]): Promise<void> {
    const startMs = this.scheduler.now()
    await this.until(() => (this.scheduler.now() - startMs) / Math.max(1, ms), ms, phase, share)
  }

  /** Runs the steps of an iterator without advancing time. */
  async through(pieces: Iterator<unknown>, phase: string): Promise<void> {
    while (pieces.next().done !== true) await this.yieldIfDue(0, phase)
  }

  /** Yields to the event loop if that is due. */
  async yieldIfDue(share: number, phase: string): Promise<void> {
    if (performance.now() - this.#yieldedAtMs < yieldIntervalMs) return
    this.progress(share, phase)
    await setImmediate()
    if (this.signal?.aborted === true) throw new Interrupted()
    this.#yieldedAtMs = performance.now()
  }
}
