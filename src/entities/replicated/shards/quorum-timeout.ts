import type { SchedulerLike } from 'rxjs'
import type { QuorumWait } from '../rpcs.js'

/** After this long without a sign of a blocked failover, the wait has ended, even if this process was not told. */
const maxBreakMs = 20_000

/** A wait by the scheduler of this process. */
interface OwnWait {
  readonly epoch: number
  readonly sinceMs: number
  readonly lastSignMs: number
}

/**
 * Measures how long the failovers of one shard have waited for missing voters. Promises and votes pass the time on, so the next owner
 * continues it when processes join or crash meanwhile.
 */
export class QuorumTimeout {
  #wait: OwnWait | undefined

  constructor(private readonly scheduler: SchedulerLike) {}

  /** `undefined` unless failovers are blocked. */
  get wait(): QuorumWait | undefined {
    const nowMs = this.scheduler.now()
    if (this.#wait === undefined || nowMs - this.#wait.lastSignMs > maxBreakMs) return undefined
    return { epoch: this.#wait.epoch, forMs: Math.round(nowMs - this.#wait.sinceMs) }
  }

  /** Takes the wait of another process, if that is about a newer configuration, or is longer. */
  adopt(other: QuorumWait | undefined): void {
    if (other === undefined) return
    const own = this.wait ?? other
    const isAhead = other.epoch > own.epoch || (other.epoch === own.epoch && other.forMs > own.forMs)
    const { epoch, forMs } = isAhead ? other : own
    const nowMs = this.scheduler.now()
    this.#wait = { epoch, sinceMs: nowMs - forMs, lastSignMs: nowMs }
  }

  /**
   * Notes an attempt that the configuration of this epoch has blocked, and returns the whole wait so far, in milliseconds. An attempt
   * finds an older configuration if the last process with the newest one has crashed. The wait is then still the same.
   */
  noteBlocked(epoch: number): number {
    this.adopt({ epoch, forMs: 0 })
    return this.wait?.forMs ?? 0
  }

  end(): void {
    this.#wait = undefined
  }
}
