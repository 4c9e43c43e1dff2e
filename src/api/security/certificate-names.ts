import { isIP } from 'node:net'
import { parseAddress } from '../../core/lib/address.js'
import type { PeerName } from '../../core/protocol/message.js'
import { canonicalIp } from '../../network/transport/ip.js'

/**
 * Whether a certificate contains the name of a peer. If that is a `host:port`, the host counts. As in any certificate,
 * `*.example.org` stands for one more label.
 */
export const isNamed = (peer: PeerName, names: readonly string[]): boolean => {
  if (names.includes(peer)) return true
  const host = (parseAddress(peer)?.host ?? peer).toLowerCase()
  if (isIP(host) !== 0) return names.map(canonicalIp).includes(canonicalIp(host))
  const wildcard = host.replace(/^[\w-]+\./, '*.')
  return names.some((issued) => [host, wildcard].includes(issued.toLowerCase()))
}
