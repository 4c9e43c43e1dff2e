import type { PeerName } from '../../core/state/messages/message.js'
import { Format, versionOf } from '../contract/format.js'
import type { KnownPeer } from '../contract/host.js'
import type { Namespace } from '../contract/types.js'

/** The members that count toward a majority. Only a node that's in contact can start a new epoch. */
export interface Roster {
  /** 0 until a majority has confirmed a roster. Until then, every known member counts. */
  readonly epoch: number
  /** Sorted by name. */
  readonly voters: readonly PeerName[]
}

export const noRoster: Roster = { epoch: 0, voters: [] }
export const contactFormat = new Format('contact', 1)

export const publishRoster = (namespace: Namespace, roster: Roster): void =>
  namespace.set('roster', { format: contactFormat.version, ...roster })

/** Returns the newest roster that a live peer publishes. */
export const newestRoster = (namespace: Namespace, peers: IteratorObject<KnownPeer>): Roster =>
  peers
    .filter(({ status }) => status === 'alive')
    .map(({ name }) => rosterOf(namespace, name))
    .reduce((one, other) => (other.epoch > one.epoch ? other : one), noRoster)

const rosterOf = (namespace: Namespace, peer: PeerName): Roster => {
  const json = namespace.value(peer, 'roster')
  if (json === undefined) return noRoster
  const { epoch, voters } = Object(json) as Roster
  const isWhole = Number.isSafeInteger(epoch) && Array.isArray(voters) && voters.every((n) => typeof n === 'string')
  const version = versionOf(json)
  if (version === contactFormat.version && isWhole) return { epoch, voters }
  const consequence = 'watchContact relies on the other members'
  namespace.report(contactFormat.diagnose({ subject: `the roster of ${peer}`, version, consequence, peer }))
  return noRoster
}
