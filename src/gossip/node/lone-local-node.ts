import { isLoopback } from '../../lib/hosts.js'
import { internalsOf } from './internals.js'
import type { Gossip } from './contract/types.js'

/**
 * Whether only this machine can reach the node, and the node has no live peer. That is how an application runs during development,
 * where no load balancer waits for the process, and each restart is expected to lose its memory.
 */
export const isLoneLocalNode = (gossip: Gossip): boolean => {
  const { host, advertise } = internalsOf(gossip).config
  const isLocal = isLoopback(host) && isLoopback(advertise?.host ?? host)
  return isLocal && ![...gossip.peers.values()].some(({ status }) => status === 'alive')
}
