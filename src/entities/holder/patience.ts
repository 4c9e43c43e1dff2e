import type { SchedulerLike } from 'rxjs'
import type { Wait } from '../protocol/steps.js'

/** The most that one attempt counts. A longer time was a pause of this process, after which its view of the cluster is stale. */
const maxAttemptMs = 5000
/** After this long without a blocked attempt, the wait has ended, even if this process was not told. */
const maxBreakMs = 20_000

/**
 * Counts how long the takeovers of one shard have waited for missing voters. Promises and votes pass the count on, so the next owner
 * continues it when processes join or crash meanwhile.
 */
export class Patience {
  #wait: Wait | undefined
  #countedMs = -Infinity

  constructor(private readonly scheduler: SchedulerLike) {}

  /** `undefined` unless takeovers are blocked. */
  get wait(): Wait | undefined {
    return this.scheduler.now() - this.#countedMs <= maxBreakMs ? this.#wait : undefined
  }

  /** Takes the count of another process, if that is about a newer configuration, or is longer. */
  adopt(other: Wait | undefined): void {
    if (other === undefined) return
    const own = this.wait
    const isAhead =
      own === undefined || other.epoch > own.epoch || (other.epoch === own.epoch && other.forMs > own.forMs)
    if (isAhead) this.#set(other)
  }

  /** Counts an attempt that was blocked by the configuration of this epoch. Returns the whole wait so far, in milliseconds. */
  countBlocked(epoch: number): number {
    const own = this.wait
    const sinceCountMs = Math.min(maxAttemptMs, this.scheduler.now() - this.#countedMs)
    // An attempt finds an older configuration if the last process with the newest one has crashed. The wait is still the same.
    const isSameWait = own !== undefined && own.epoch >= epoch
    const wait = isSameWait ? { epoch: own.epoch, forMs: own.forMs + sinceCountMs } : { epoch, forMs: 0 }
    this.#set(wait)
    return wait.forMs
  }

  end(): void {
    this.#wait = undefined
  }

  #set(wait: Wait): void {
    this.#wait = wait
    this.#countedMs = this.scheduler.now()
  }
}
