import { formatAddress, isSameAddress } from '../../core/lib/address.js'
import type { GossipNode } from '../../core/node.js'
import type { Keyring } from '../../network/security/keyring.js'
import { type Sessions, sessionsOf } from '../../network/security/session.js'
import { jsonCodec } from '../../network/wire/codec.js'
import type { TrafficCounter } from '../traffic.js'

/**
 * The wire format of a node; encrypted if the node has keys.
 *
 * @param node Returns `undefined` until the transport is bound.
 */
export const nodeSessions = (
  node: () => GossipNode | undefined,
  keyring: Keyring | undefined,
  traffic: TrafficCounter,
): Sessions =>
  sessionsOf({
    codec: jsonCodec(),
    keyring,
    isPeerAt: (address) =>
      [...(node()?.peers.all() ?? [])].some(
        (peer) =>
          isSameAddress(peer.address, address) && (peer.status === 'alive' || node()?.isSeed(address) === false),
      ),
    isOwnAddress: (address) => {
      const own = node()?.own
      return own !== undefined && formatAddress(own.address) === address
    },
    count: (direction, bytes) => traffic.count(direction, bytes),
  })
