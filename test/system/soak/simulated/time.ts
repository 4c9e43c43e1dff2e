import { setImmediate } from 'node:timers/promises'
import { Subscription } from 'rxjs'
import type { SimulatedCluster } from '../../../../src/tools/testing/index.js'

export const minuteMs = 60_000
export const hourMs = 60 * minuteMs

/** Promises settle at this interval. To let them settle after each timer would make the run much slower. */
const stepMs = 100

/** The virtual time of a run, and the random choice of its moments. */
export class Time {
  constructor(private readonly cluster: SimulatedCluster) {}

  get nowMs(): number {
    return this.cluster.scheduler.now()
  }

  between(min: number, max: number): number {
    return min + Math.floor(this.cluster.random() * (max - min))
  }

  pick<T>(items: readonly T[]): T {
    return items[this.between(0, items.length)]!
  }

  after(delayMs: number, work: () => void): Subscription {
    return this.cluster.scheduler.schedule(work, delayMs)
  }

  delay(delayMs: number): Promise<void> {
    return new Promise((resolve) => this.after(delayMs, () => resolve()))
  }

  /**
   * Runs the work once in each interval, at a random time, so that all hours have the same load. The last fifth of an interval stays
   * free, so no deploy is under way at the end of an hour.
   */
  every(intervalMs: number, work: () => void): Subscription {
    let timer: Subscription
    const plan = (startMs: number): void => {
      timer = this.after(startMs + this.between(0, 0.8 * intervalMs) - this.nowMs, () => {
        plan(startMs + intervalMs)
        work()
      })
    }
    plan(this.nowMs)
    return new Subscription(() => timer.unsubscribe())
  }

  async advanceBy(ms: number): Promise<void> {
    for (let passedMs = 0; passedMs < ms; passedMs += stepMs) {
      this.cluster.advanceBy(stepMs)
      await setImmediate()
    }
  }
}
