import { formatDuration } from '../../../lib/pure/clock.js'
import { type MissingDelta, missingDelta } from '../state/digests/comparison.js'
import { requestRow } from '../state/digests/digest.js'
import { entryRoomBytes, packDelta } from '../state/digests/scuttle-depth.js'
import { explainFailure } from '../state/events.js'
import { type PeerState, senderOf } from '../state/maps/peer-state.js'
import type { Delta, DigestMessage, DigestRow, PeerName, ReplyMessage } from '../state/messages/message.js'
import { RowList } from '../state/messages/sizes.js'
import type { State } from '../state/node-state.js'

/**
 * Answers an observer's digest with one page of our view. This is read-only, so the cluster never learns about the
 * observer.
 */
export const answerObserver = (
  state: State<'own' | 'peers' | 'joining' | 'deadlines' | 'holds'>,
  digest: DigestMessage,
): ReplyMessage => {
  const { own, peers, joining, settings, sizes } = state
  const { cluster, maxMessageBytes } = settings
  const sender = senderOf(own)
  const members = peersFrom(digest.from ?? '', [own, ...peers.all()])
  const nextBytes = members.reduce((most, { name }) => Math.max(most, sizes.entry('next', name)), 0)
  let budget = maxMessageBytes - sizes.envelope(cluster, sender, '') - nextBytes

  const why = digest.why === undefined ? undefined : lastFailureOf(state, digest.why, budget)
  if (why !== undefined) budget -= sizes.entry('why', why)
  const unknown = new RowList(sizes)
  // The observer forgets any peer we report as unknown, so report none until we know all the members. `heldMs` tells it
  // how long we've been postponing expiry, so it doesn't expire a value whose renewal we're still waiting for.
  const { knowsMembers } = joining
  const isJoining = !knowsMembers || undefined
  const heldMs = heldMsOf(state)
  if (heldMs !== undefined) budget -= sizes.entry('held', heldMs)
  for (const { name } of digest.rows)
    if (knowsMembers && peers.stateOf(name) === undefined) unknown.add(requestRow(name), budget / 2)
  const page = packPage(state, members, digest, budget - unknown.bytes)
  return {
    type: 'reply',
    cluster,
    sender,
    exchange: digest.exchange,
    isJoining,
    heldMs,
    why,
    rows: unknown.rows,
    ...page,
  }
}

/**
 * Returns how long we've been postponing expiry, if we are. Behind a backlog, we only count the time that we have yet
 * to read. That hold can last indefinitely, and the observer applies the result to every writer's values.
 */
const heldMsOf = ({ deadlines, holds, now }: State<'deadlines' | 'holds'>): number | undefined => {
  const { earliestMs } = deadlines
  if (earliestMs > now.monotonicMs) return undefined
  const owners = [...deadlines.ownersEndingBy(now.monotonicMs)]
  const passedMs = owners.reduce((least, name) => Math.min(least, holds.passedMs(name)), now.monotonicMs)
  return Math.ceil(now.monotonicMs - Math.max(earliestMs, passedMs))
}

/** Packs one page, stopping when the message is full or after the last row of a partial digest. */
const packPage = (
  { peers, settings, sizes, now }: State<'peers'>,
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
    const missing = differenceOf(
      peer,
      rowsByName.get(peer.name),
      peers.get(peer.name)?.liveness.suspicion !== undefined,
    )
    if (missing === undefined) continue
    const packed = packDelta(missing, bytesLeft, sizes, now.monotonicMs, entryRoomBytes(settings))
    if (packed !== undefined) deltas.push(packed.delta)
    if (packed?.delta.toVersion !== peer.maxVersion) return { deltas, next: peer.name }
    bytesLeft -= packed.bytes
  }
  return { deltas }
}

/**
 * Returns what the observer is missing. An empty delta conveys a status change, a suspect's latest heartbeat, or a
 * readiness that our copy doesn't show.
 */
const differenceOf = (peer: PeerState, row: DigestRow | undefined, isSuspect: boolean): MissingDelta | undefined => {
  const hasStatus = row?.status === peer.status && !(isSuspect && row.heartbeat < peer.heartbeat)
  const isCurrent = hasStatus && peer.isReportedStarted !== true
  return missingDelta(peer, row) ?? (isCurrent ? undefined : { peer, fromVersion: peer.maxVersion, isWholeMap: false })
}

/** Describes a peer's last failure, dropping trailing words to fit the byte budget. */
const lastFailureOf = ({ peers, now, sizes }: State<'peers'>, peer: PeerName, budget: number): string | undefined => {
  const failure = peers.get(peer)?.lastFailure
  if (failure === undefined) return undefined
  const words = `It failed ${formatDuration(now.wallMs - failure.at)} ago. ${explainFailure(failure)}`.split(' ')
  while (words.length > 0 && sizes.entry('why', words.join(' ')) > budget) words.pop()
  return words.length > 0 ? words.join(' ') : undefined
}

/** Returns the peers whose names sort at or after `from`, in the order that pages list them. */
export const peersFrom = (from: string, peers: Iterable<PeerState>): PeerState[] =>
  [...peers].filter(({ name }) => name >= from).sort((one, other) => (one.name < other.name ? -1 : 1))
