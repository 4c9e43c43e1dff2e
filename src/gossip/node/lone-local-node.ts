import { isLoopback } from '../../lib/hosts.js'
import { internalsOf } from './internals.js'
import type { Gossip } from './contract/types.js'

/**
 * Whether the node is only reachable on loopback and has no live peers. That's typical of development, where there's no
 * load balancer to wait for and losing state on restart is expected.
 */
export const isLoneLocalNode = (gossip: Gossip): boolean => {
  const { host, advertise } = internalsOf(gossip).config
  const isLocal = isLoopback(host) && isLoopback(advertise?.host ?? host)
  return isLocal && ![...gossip.peers.values()].some(({ status }) => status === 'alive')
}
