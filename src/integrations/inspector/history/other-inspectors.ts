import * as t from 'io-ts'
import { type Address, formatAddress } from '../../../core/lib/address.js'
import type { Gossip } from '../../../index.js'
import { isLoopback, isWildcard } from '../../../lib/hosts.js'
import type { NodeView } from './message.js'

const maxOffered = 3
const Bound = t.type({ host: t.string, port: t.number })

/** Tells the peers where the inspector of this node listens, until the returned function is called. */
export const announce = (gossip: Gossip, { host, port }: Address): (() => void) => {
  const keys = gossip.namespace('inspector')
  keys.set('address', { host, port })
  return () => gossip.status.kind !== 'stopped' && keys.delete('address')
}

/** The inspectors that a dashboard offers when its own is gone. The youngest peers come first, because a deploy replaces the oldest. */
export const otherInspectors = (gossip: Gossip): NodeView['otherInspectors'] => {
  const keys = gossip.namespace('inspector')
  return [...gossip.peers.values()]
    .filter(({ status, isDraining }) => status === 'alive' && !isDraining)
    .sort((one, other) => other.generation - one.generation)
    .flatMap(({ name, address: { host } }) => {
      const bound = keys.value(name, 'address')
      // A link to the loopback address of another machine would lead to the wrong process.
      if (!Bound.is(bound) || (isLoopback(bound.host) && host !== gossip.address.host)) return []
      return { name, url: `http://${formatAddress(isWildcard(bound.host) ? { host, port: bound.port } : bound)}/` }
    })
    .slice(0, maxOffered)
}
