import type { SchedulerLike } from 'rxjs'

/** A future time for each key. Times in the past are removed now and then. */
export class Moments {
  readonly #moments = new Map<string, number>()
  #sweepAt = 1024

  constructor(private readonly scheduler: SchedulerLike) {}

  get size(): number {
    return this.#moments.size
  }

  /** `-Infinity` for an unknown key. */
  of(key: string): number {
    return this.#moments.get(key) ?? -Infinity
  }

  set(key: string, ms: number): void {
    this.#moments.set(key, ms)
    if (this.size >= this.#sweepAt) this.#sweep()
  }

  #sweep(): void {
    const nowMs = this.scheduler.now()
    for (const [key, ms] of this.#moments) if (ms < nowMs) this.#moments.delete(key)
    this.#sweepAt = Math.max(1024, 2 * this.size)
  }
}
