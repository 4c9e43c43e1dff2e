import type { PeerState } from '../maps/peer-state.js'
import type { PeerName } from '../messages/message.js'
import type { Settings } from '../settings.js'

/** A peer that failed or left is gossiped for this many rounds. The rounds reach all nodes of the largest cluster in half of that. */
const goneGossipRounds = 30

/** So many records of forgotten peers never expire. They take 50 kB, and refuse the old gossip of a machine that was suspended for days. */
const minForgottenPeers = 256

/**
 * For how long nodes gossip a peer that failed or left. It is short, so that digests do not grow with each deploy. It is at most half of
 * the grace time, so that no node gossips a peer that others have forgotten.
 */
export const goneGossipMs = ({ failedGraceMs, roundIntervalMs, heartbeatIntervalMs }: Settings): number =>
  Math.min(failedGraceMs / 2, goneGossipRounds * Math.max(roundIntervalMs, heartbeatIntervalMs))

/** For how long a node keeps a peer that failed or left. Only a failed peer can return, and then needs no new copy of its state. */
export const graceMs = (settings: Settings, status: PeerState['status']): number =>
  status === 'left' ? 2 * goneGossipMs(settings) : settings.failedGraceMs

/** The record of a forgotten peer. */
export type EndedGeneration = Pick<
  PeerState,
  'name' | 'address' | 'generation' | 'heartbeat' | 'status' | 'statusSinceMs'
>

/** The peers that this node has forgotten, the oldest first. Only a higher heartbeat or generation brings one back, and old gossip does not. */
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

  /** Returns the record of a peer, unless the given generation and heartbeat are newer. */
  lastKnown(gossiped: Pick<PeerState, 'name' | 'generation' | 'heartbeat'>): EndedGeneration | undefined {
    const { name, generation, heartbeat } = gossiped
    const record = this.get(name)
    if (record === undefined) return undefined
    const isNewer = generation === record.generation ? heartbeat > record.heartbeat : generation > record.generation
    return isNewer ? undefined : record
  }
}
