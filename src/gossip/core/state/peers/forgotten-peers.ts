import type { PeerState } from '../maps/peer-state.js'
import type { PeerName } from '../messages/message.js'
import type { Settings } from '../settings.js'

/**
 * How many rounds we gossip about a peer that failed or left. Half as many rounds are enough to spread the news through
 * the largest cluster.
 */
const goneGossipRounds = 30

/**
 * We keep this many records (50 kB) regardless of age. A machine that was suspended for days wakes up gossiping about
 * peers that are long gone, and without the records we'd add them as new.
 */
const minForgottenPeers = 256

/**
 * Returns how long we gossip about a peer that failed or left. The time is short so that digests don't grow with every
 * deploy. It's also capped at half the grace period, so that we don't gossip about peers that others have forgotten.
 */
export const goneGossipMs = ({ failedGraceMs, roundIntervalMs, heartbeatIntervalMs }: Settings): number =>
  Math.min(failedGraceMs / 2, goneGossipRounds * Math.max(roundIntervalMs, heartbeatIntervalMs))

/**
 * Returns how long we keep a peer that failed or left. A failed peer may recover, and keeping it saves recopying its
 * state.
 */
export const graceMs = (settings: Settings, status: PeerState['status']): number =>
  status === 'left' ? 2 * goneGossipMs(settings) : settings.failedGraceMs

/** The record of a forgotten peer. */
export type EndedGeneration = Pick<
  PeerState,
  'name' | 'address' | 'generation' | 'heartbeat' | 'status' | 'statusSinceMs'
>

/**
 * Peers we've forgotten, oldest first. A forgotten peer is only added again if it has a higher heartbeat or generation,
 * so stale gossip can't bring it back.
 */
export class ForgottenPeers extends Map<PeerName, EndedGeneration> {
  constructor(private readonly settings: Pick<Settings, 'maxPeers' | 'failedGraceMs'>) {
    super()
  }

  remember({ name, address, generation, heartbeat, status, statusSinceMs }: EndedGeneration, nowMs: number): void {
    const { maxPeers, failedGraceMs } = this.settings
    this.set(name, { name, address, generation, heartbeat, status, statusSinceMs })
    for (const oldest of this.values()) {
      const isOld = nowMs - oldest.statusSinceMs >= 2 * failedGraceMs
      if (this.size <= (isOld ? Math.min(maxPeers, minForgottenPeers) : maxPeers)) break
      this.delete(oldest.name)
    }
  }

  /**
   * Returns our record of a forgotten peer. Returns `undefined` if there is none, or if `gossiped` is newer than the
   * record: it has a higher generation, or the same generation and a higher heartbeat.
   */
  lastKnown(gossiped: Pick<PeerState, 'name' | 'generation' | 'heartbeat'>): EndedGeneration | undefined {
    const { name, generation, heartbeat } = gossiped
    const record = this.get(name)
    if (record === undefined) return undefined
    const isNewer = generation === record.generation ? heartbeat > record.heartbeat : generation > record.generation
    return isNewer ? undefined : record
  }
}
