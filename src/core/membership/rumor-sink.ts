import type { PeerName } from '../protocol/message.js'
import type { Replica } from '../state/replica.js'

/** Takes the changes that other nodes should hear of soon: the dissemination. */
export interface RumorSink {
  /** The state of a peer changed. `versionBefore`: its max version before the change. */
  readonly spread: (name: PeerName, versionBefore: number) => void
  /** Only the status of a peer changed. */
  readonly spreadStatus: (replica: Replica) => void
}
