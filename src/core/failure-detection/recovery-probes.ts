import type { PeerTable } from '../membership/peer-table.js'
import type { Replica } from '../state/replica.js'
import type { Context } from '../step.js'
import { maxRecoveryProbes, recoveryHeartbeats } from './tuning.js'

/**
 * Chooses failed peers to probe while other failed peers recover, because a partition may have healed.
 *
 * Refutations bring back most peers of the other side. A node that misses one would wait for a digest that covers that peer. In a large
 * cluster this takes most of a minute.
 */
export class RecoveryProbes {
  #liveBefore = 0
  #failedBefore = 0
  #heartbeatsLeft = 0

  constructor(
    private readonly context: Context,
    private readonly peers: PeerTable,
  ) {}

  /** The failed peers to probe at this heartbeat. */
  next(): readonly Replica[] {
    const { live, failed } = this.peers
    const hasRecovered = failed.size < this.#failedBefore && live.size > this.#liveBefore
    this.#liveBefore = live.size
    this.#failedBefore = failed.size
    this.#heartbeatsLeft = hasRecovered ? recoveryHeartbeats : Math.max(0, this.#heartbeatsLeft - 1)
    return this.#heartbeatsLeft > 0 ? failed.pick(this.context.random, maxRecoveryProbes) : []
  }
}
