import { pickSome } from '../lib/random.js'
import type { PeerTable } from '../membership/peer-table.js'
import type { DigestRow, PeerName } from '../protocol/message.js'
import type { Context } from '../step.js'

/** The declined peers as a message names them. */
export interface DeclinedNames {
  readonly names: readonly PeerName[] | undefined
  /** An upper bound of the encoded bytes. */
  readonly bytes: number
}

const none: DeclinedNames = { names: undefined, bytes: 0 }

/**
 * The peers for whose state this node has no capacity. If not all names fit into `budget` bytes, the choice is random.
 *
 * @param rows If given, only peers in these rows are named.
 */
export const declinedNames = (
  { sizes, random, now }: Context,
  peers: PeerTable,
  budget: number,
  rows?: readonly DigestRow[],
): DeclinedNames => {
  const declined = peers.backPressure
    .declinedPeers(now.monotonicMs)
    .filter((name) => rows === undefined || rows.some((row) => row.name === name))
  const names: PeerName[] = []
  let bytes = sizes.names
  for (const name of pickSome(random, declined, declined.length)) {
    if (bytes + sizes.name(name) > budget) break
    names.push(name)
    bytes += sizes.name(name)
  }
  return names.length === 0 ? none : { names, bytes }
}
