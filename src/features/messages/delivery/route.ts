import type { PeerName } from '../../../gossip/index.js'

/** The target of a broadcast. */
export const allPeers = Symbol('all peers')

export type Target = PeerName | readonly PeerName[] | typeof allPeers

/** Where a message goes, and how. */
export interface Route {
  readonly target: Target
  readonly includeSelf: boolean
  /** Paced messages may exceed the limits, because the sender waits before sending more. */
  readonly isPaced: boolean
}
