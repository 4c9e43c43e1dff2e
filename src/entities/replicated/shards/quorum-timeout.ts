import type { SchedulerLike } from 'rxjs'
import type { QuorumWait } from '../rpcs.js'

/** A wait expires after this long without a blocked attempt, because a failover may have succeeded without this process. */
const expiryMs = 20_000

/** A wait, in times of this process's scheduler. */
interface OwnWait {
  readonly epoch: number
  readonly sinceMs: number
  readonly lastBlockedMs: number
}

/**
 * Measures how long the failovers of one shard have waited for a quorum. Prepare requests and promises carry the
 * elapsed time, so the timeout does not restart when another process becomes the proposer.
 */
export class QuorumTimeout {
  #wait: OwnWait | undefined

  constructor(private readonly scheduler: SchedulerLike) {}

  /** `undefined` unless failovers are blocked. */
  get wait(): QuorumWait | undefined {
    const nowMs = this.scheduler.now()
    if (this.#wait === undefined || nowMs - this.#wait.lastBlockedMs > expiryMs) return undefined
    return { epoch: this.#wait.epoch, forMs: Math.round(nowMs - this.#wait.sinceMs) }
  }

  /** Takes the wait of another process, if that is about a newer configuration, or is longer. */
  adopt(other: QuorumWait | undefined): void {
    if (other === undefined) return
    const own = this.wait ?? other
    const isAhead = other.epoch > own.epoch || (other.epoch === own.epoch && other.forMs > own.forMs)
    const { epoch, forMs } = isAhead ? other : own
    const nowMs = this.scheduler.now()
    this.#wait = { epoch, sinceMs: nowMs - forMs, lastBlockedMs: nowMs }
  }

  /**
   * Records an attempt that lacked a quorum of the configuration with this epoch, and returns the total wait in
   * milliseconds. An older epoch continues the same wait, because the last process with the newest configuration may
   * have crashed.
   */
  noteBlocked(epoch: number): number {
    this.adopt({ epoch, forMs: 0 })
    return this.wait?.forMs ?? 0
  }

  end(): void {
    this.#wait = undefined
  }
}
