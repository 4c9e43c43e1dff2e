import { requestRow } from '../state/digests/digest.js'
import { RowList } from '../state/messages/sizes.js'
import { type MissingDelta, missingDelta } from '../state/digests/comparison.js'
import { entryRoomBytes, packDelta } from '../state/digests/scuttle-depth.js'
import { explainFailure } from '../state/events.js'
import { formatDuration } from '../lib/clock.js'
import type { Delta, DigestMessage, DigestRow, PeerName, ReplyMessage } from '../state/messages/message.js'
import { type PeerState, senderOf } from '../state/maps/peer-state.js'
import type { State } from '../state/node-state.js'

/** The peers from a name on, in the order of their names. */
export const peersFrom = (from: string, peers: Iterable<PeerState>): PeerState[] =>
  [...peers].filter(({ name }) => name >= from).sort((one, other) => (one.name < other.name ? -1 : 1))

/** Answers the digest of an observer with one page of this node's view. Nothing changes here, so no member learns of the observer. */
export const answerObserver = (state: State<'own' | 'peers'>, digest: DigestMessage): ReplyMessage => {
  const { own, peers, settings, sizes } = state
  const { cluster, maxMessageBytes } = settings
  const sender = senderOf(own)
  const members = peersFrom(digest.from ?? '', [own, ...peers.all()])
  const nextBytes = members.reduce((most, { name }) => Math.max(most, sizes.entry('next', name)), 0)
  let budget = maxMessageBytes - sizes.envelope(cluster, sender, '') - nextBytes

  const why = digest.why === undefined ? undefined : lastFailureOf(state, digest.why, budget)
  if (why !== undefined) budget -= sizes.entry('why', why)
  const unknown = new RowList(sizes)
  for (const { name } of digest.rows) if (peers.stateOf(name) === undefined) unknown.add(requestRow(name), budget / 2)
  const page = packPage(state, members, digest, budget - unknown.bytes)
  return { type: 'reply', cluster, sender, exchange: digest.exchange, why, rows: unknown.rows, ...page }
}

/** The page ends when the message is full, or after the last row of a digest that is not complete. */
const packPage = (
  { settings, sizes, now }: State,
  members: readonly PeerState[],
  { rows, complete }: DigestMessage,
  budget: number,
): Pick<ReplyMessage, 'deltas' | 'next'> => {
  const rowsByName = new Map(rows.map((row) => [row.name, row]))
  const lastName = complete ? undefined : rows.at(-1)?.name
  const deltas: Delta[] = []
  let bytesLeft = budget
  for (const peer of members) {
    if (lastName !== undefined && peer.name > lastName) return { deltas, next: peer.name }
    const missing = differenceOf(peer, rowsByName.get(peer.name))
    if (missing === undefined) continue
    const packed = packDelta(missing, bytesLeft, sizes, now.monotonicMs, entryRoomBytes(settings))
    if (packed !== undefined) deltas.push(packed.delta)
    if (packed?.delta.toVersion !== peer.maxVersion) return { deltas, next: peer.name }
    bytesLeft -= packed.bytes
  }
  return { deltas }
}

/** A delta without entries carries a changed status. */
const differenceOf = (peer: PeerState, row: DigestRow | undefined): MissingDelta | undefined =>
  missingDelta(peer, row) ??
  (row?.status === peer.status ? undefined : { peer, fromVersion: peer.maxVersion, isWholeMap: false })

/** The explanation loses words at its end if long names make it exceed the budget. */
const lastFailureOf = ({ peers, now, sizes }: State<'peers'>, peer: PeerName, budget: number): string | undefined => {
  const failure = peers.get(peer)?.lastFailure
  if (failure === undefined) return undefined
  const words = `It failed ${formatDuration(now.wallMs - failure.at)} ago. ${explainFailure(failure)}`.split(' ')
  while (words.length > 0 && sizes.entry('why', words.join(' ')) > budget) words.pop()
  return words.length > 0 ? words.join(' ') : undefined
}
