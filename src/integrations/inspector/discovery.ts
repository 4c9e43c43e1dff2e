// Lets the inspectors in a cluster find each other.
import * as t from 'io-ts'
import { type Address, formatAddress } from '../../lib/pure/address.js'
import type { Gossip } from '../../gossip/index.js'
import { isExiting } from '../../gossip/for-features.js'
import { isLoopback, isWildcard } from '../../lib/hosts.js'
import type { NodeView } from './message.js'

const maxOffered = 3
const Bound = t.type({ host: t.string, port: t.number })

/** Advertises our inspector's address to peers until the returned function is called. */
export const announce = (gossip: Gossip, { host, port }: Address): (() => void) => {
  const namespace = gossip.namespace('inspector')
  namespace.set('address', { host, port })
  return () => {
    if (gossip.status !== 'stopped') namespace.delete('address')
  }
}

/**
 * Returns other inspectors for the dashboard to link to if this one goes away. The newest peers come first: deploys
 * replace the oldest ones, so the newest are the most likely to still be running.
 */
export const otherInspectors = (gossip: Gossip): NodeView['otherInspectors'] => {
  const namespace = gossip.namespace('inspector')
  return [...gossip.peers.values()]
    .filter((peer) => peer.status === 'alive' && !isExiting(peer))
    .sort((one, other) => other.generation - one.generation)
    .flatMap(({ name, address: { host } }) => {
      const bound = namespace.value(name, 'address')
      // Skip inspectors that listen on another machine's loopback address. A browser following that link would connect
      // to its own machine instead.
      if (!Bound.is(bound) || (isLoopback(bound.host) && host !== gossip.address.host)) return []
      return { name, url: `http://${formatAddress(isWildcard(bound.host) ? { host, port: bound.port } : bound)}/` }
    })
    .slice(0, maxOffered)
}
