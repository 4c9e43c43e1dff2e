import { setImmediate } from 'node:timers/promises'
import { Subscription } from 'rxjs'
import type { SimulatedCluster } from '../../../../src/tools/testing/index.js'

export const minuteMs = 60_000
export const hourMs = 60 * minuteMs

/**
 * How much virtual time passes between chances for promises to settle. Letting them settle after every timer would be
 * much slower.
 */
const stepMs = 100

/** A run's virtual clock, with helpers for picking random times. */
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
   * Runs `work` once per interval at a random time, so that every hour has the same load. The last fifth of each
   * interval is left free, so that no deploy is in progress at the end of an hour.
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
