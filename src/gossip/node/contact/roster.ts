import * as t from 'io-ts'
import { memoizeByIdentity } from '../../../lib/memoize.js'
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

/** A roster as a watcher publishes it. */
export interface PublishedRoster extends Roster {
  /** Set if the watcher has had contact, but this roster no longer lists it. */
  readonly isDropped?: true
  /** Set if this roster lists the watcher's name, but the watcher has never had contact. */
  readonly isRestarted?: true
}

export const noRoster: Roster = { epoch: 0, voters: [] }
export const contactFormat = new Format('contact', 1)

/** Publishes our roster. If it doesn't fit, withdraws the last one, whose voters a new process might never reach. */
export const publishRoster = (namespace: Namespace, roster: PublishedRoster): void => {
  try {
    namespace.set('roster', { format: contactFormat.version, ...roster })
  } catch {
    namespace.delete('roster')
    const message = `watchContact has no room to publish its ${roster.voters.length} members, so a process that starts during a partition may think it is in contact; raise limits.maxEntryBytes, or check that this node isn't full`
    namespace.report({ kind: 'limit-exceeded', message })
  }
}

/** Returns the newest roster that a live peer publishes. */
export const newestRoster = (namespace: Namespace, peers: IteratorObject<KnownPeer>): Roster =>
  peers
    .filter(({ status }) => status === 'alive')
    .map(({ name }) => rosterOf(namespace, name))
    .reduce((one, other) => (other.epoch > one.epoch ? other : one), noRoster)

/** Returns whether a peer says that it's a former voter, which we could otherwise take for a newcomer. */
export const isDroppedPeer = (namespace: Namespace, peer: PeerName): boolean =>
  droppedCodec.is(namespace.value(peer, 'roster'))

/** Returns whether a peer says that it's new, although nobody may have seen the voter with its name exit. */
export const isRestartedPeer = (namespace: Namespace, peer: PeerName): boolean =>
  restartedCodec.is(namespace.value(peer, 'roster'))

const restartedCodec = t.type({ format: t.literal(contactFormat.version), isRestarted: t.literal(true) })
const droppedCodec = t.type({ format: t.literal(contactFormat.version), isDropped: t.literal(true) })
const codec = t.type({
  format: t.literal(contactFormat.version),
  epoch: t.refinement(t.number, Number.isSafeInteger),
  voters: t.readonlyArray(t.string),
})
const decode = memoizeByIdentity((json: unknown): Roster | undefined =>
  codec.is(json) ? { epoch: json.epoch, voters: json.voters } : undefined,
)

const rosterOf = (namespace: Namespace, peer: PeerName): Roster => {
  const json = namespace.value(peer, 'roster')
  if (json === undefined) return noRoster
  const roster = decode(json)
  if (roster !== undefined) return roster
  const version = versionOf(json)
  const consequence = 'watchContact relies on the other members'
  namespace.report(contactFormat.diagnose({ subject: `the roster of ${peer}`, version, consequence, peer }))
  return noRoster
}
