import { pickSome, shuffled } from '../../../../lib/pure/random.js'
import { digestRowOf, type PeerState } from '../maps/peer-state.js'
import type { DigestMessage, DigestRow, PeerName } from '../messages/message.js'
import { RowList } from '../messages/codec.js'
import type { State } from '../node-state.js'
import type { Replica } from '../peers/replica.js'
import { restingDigestBytes } from '../tuning.js'

/** Dissemination delivers changes within this many rounds. A partial digest lists peers that changed since then first. */
const recentRounds = 8

/** What a node tells another about its state, so that both find the differences (Scuttlebutt, van Renesse et al. 2008, section 3.2). */
export type Digest = Pick<DigestMessage, 'complete' | 'rangeRows' | 'rows' | 'declined' | 'from'>

export type DigestState = State<'own' | 'peers' | 'offers' | 'budget'>

/** The digest of a round. It is large only while peers come and go, so the traffic at rest does not grow with the cluster. */
export const roundDigest = (state: DigestState): Digest => {
  const { peers, now, settings } = state
  const isAtRest = now.monotonicMs - peers.regroupedMs > recentRounds * settings.roundIntervalMs
  return takeLargestDigest(state, isAtRest ? restingDigestBytes : Infinity)
}

/**
 * A digest with a row for each peer, or for as many as fit:
 *
 * 1. this node,
 * 2. in half of the bytes: requests for peers that this node knows by name only, the peers that changed lately, and the live peers
 *    whose heartbeats are oldest. The reply renews those heartbeats, which saves the probes of silent peers.
 * 3. a random subset of the others, so that each peer is listed before long. A digest of the full size lists
 *    the next range of names instead, and so asks for the unknown peers in that range.
 *
 * If names are so long that only one row may fit, every other digest leaves out this node.
 */
export const takeLargestDigest = (state: DigestState, maxBytes = Infinity): Digest => {
  const { own, peers, now, sizes, random, settings } = state
  const declined = declinedNames(state)
  const bytes = Math.min(maxBytes, state.budget.digestBytes - declined.bytes)
  const list = new RowList(sizes)
  const add = (peer: PeerState, upToBytes: number): boolean => list.add(digestRowOf(peer, now.monotonicMs), upToBytes)
  const { gossiped } = peers
  const recentMs = now.monotonicMs - recentRounds * settings.roundIntervalMs
  const changed = gossiped.filter(({ changedMs }) => changedMs > recentMs).sort((a, b) => b.changedMs - a.changedMs)
  const stalest = [...peers.live].sort((a, b) => a.liveness.intervals.lastMs - b.liveness.intervals.lastMs)

  const hasOwn = 2 * sizes.row(digestRowOf(own, now.monotonicMs)) <= bytes || gossiped.length === 0 || random() < 0.5
  if (hasOwn) add(own, Infinity)
  list.addAll(peers.takeRequested().map(requestRow), hasOwn ? bytes / 2 : bytes)
  const listed = new Set<Replica>()
  for (const peer of [...changed, ...stalest]) {
    if (!listed.has(peer) && !add(peer, bytes / 2)) break
    listed.add(peer)
  }
  const priorityRows = list.rows.length
  for (const i of shuffled(random, gossiped.length)) {
    const peer = gossiped[i] as Replica
    if (listed.has(peer) || add(peer, bytes)) continue
    const isAtRest = bytes === maxBytes
    if (isAtRest || list.rows.length - priorityRows < minRangeRows)
      return { complete: false, rows: list.rows, declined: declined.names }
    const others = gossiped.filter((other) => !listed.has(other))
    return { ...takeNextRange(state, list.rows.slice(0, priorityRows), others, bytes), declined: declined.names }
  }
  return { complete: hasOwn, rows: list.rows, declined: declined.names }
}

/** Ranges overlap by one row, so a shorter one would hardly advance. */
const minRangeRows = 4

/** An upper bound of the encoded bytes of `rangeRows`. */
const rangeRowsBytes = 16

/** Fills a digest with peers in the order of their names. The range overlaps with the previous one, so that no name falls between them. */
const takeNextRange = (
  { peers, now, sizes }: DigestState,
  firstRows: readonly DigestRow[],
  others: readonly Replica[],
  maxBytes: number,
): Digest => {
  const sorted = others.map((peer) => digestRowOf(peer, now.monotonicMs)).sort((a, b) => (a.name < b.name ? -1 : 1))
  const start = sorted.findLastIndex(({ name }) => name <= peers.rangeEnd) // -1 wraps around to the last row
  const { rows } = new RowList(sizes)
    .addAll(firstRows, Infinity)
    .addAll([...sorted.slice(start), ...sorted.slice(0, start)], maxBytes - rangeRowsBytes)
  peers.rangeEnd = rows.at(-1)?.name ?? ''
  return { complete: false, rows, rangeRows: rows.length - firstRows.length }
}

/** A digest with these rows, as far as they fit. It asks for no other peers. */
export const digestOfRows = ({ sizes, budget }: State<'budget'>, rows: readonly DigestRow[]): Digest => ({
  complete: false,
  rows: new RowList(sizes).addAll(rows, budget.digestBytes).rows,
})

export const digestOf = (state: State<'own' | 'budget'>, peers: readonly Replica[]): Digest => {
  const rows = [state.own, ...peers].map((peer) => digestRowOf(peer, state.now.monotonicMs))
  return digestOfRows(state, rows)
}

/** A digest that only asks for an ack. It declines the peer's writes, so the ack is small and passes where large messages are stuck. */
export const probeDigest = (state: State<'own' | 'budget'>, peer: Replica): Digest => {
  const { sizes, budget } = state
  const fits = sizes.names + sizes.name(peer.name) <= budget.declinedBytes
  return { ...digestOf(state, [peer]), declined: fits ? [peer.name] : undefined }
}

/** A row that requests the state of a peer that this node knows by name only. */
export const requestRow = (name: PeerName): DigestRow => ({
  name,
  generation: 0,
  heartbeat: 0,
  maxVersion: 0,
  gcVersion: 0,
  status: 'alive',
  ageMs: 0,
})

/**
 * The peers whose writes other nodes are not to send, and an upper bound of the bytes of their names. This node has no capacity for
 * them, or is pulling them. If not all names fit, the choice is random.
 */
export const declinedNames = ({ peers, offers, budget, sizes, random }: State<'peers' | 'offers' | 'budget'>) => {
  const pulled = [...offers].flatMap(([name, { isStalled }]) => (isStalled === true ? [] : name))
  const declined = [...new Set([...peers.declined, ...pulled])]
  const names: PeerName[] = []
  let bytes = sizes.names
  for (const name of pickSome(random, declined, declined.length)) {
    if (bytes + sizes.name(name) > budget.declinedBytes) break
    names.push(name)
    bytes += sizes.name(name)
  }
  return names.length === 0 ? { names: undefined, bytes: 0 } : { names, bytes }
}
