import type { Gossip, Work } from '../../gossip/index.js'

/**
 * Calls `delayReady` if it's still allowed (before `start`, or while the node is waiting for other work). Otherwise
 * does nothing.
 *
 * `work` must not wait for the node to be ready, or the two would deadlock. If the feature closes first, `work` must
 * complete normally, because an error would keep the node from becoming ready.
 */
export const delayReadyIfStarting = (gossip: Gossip, name: string, work: Work): void => {
  const { status, waitsFor } = gossip.statusDetails
  if (status === 'idle' || waitsFor !== undefined) gossip.delayReady(name, work)
}
