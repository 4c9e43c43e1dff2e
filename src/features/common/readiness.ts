import type { Gossip, Work } from '../../gossip/index.js'

/**
 * Calls `delayReady` if the node still accepts that: before `start`, and while it waits for other work. Otherwise it does nothing.
 *
 * The work must not wait for a ready node. A feature that closes must complete its work, because an error keeps the node unready.
 */
export const delayReadyIfStarting = (gossip: Gossip, name: string, work: Work): void => {
  const { status, waitsFor } = gossip.statusDetails
  if (status === 'idle' || waitsFor !== undefined) gossip.delayReady(name, work)
}
