/**
 * Positional digests leave out the names. Nodes that know the same peers put them in the same order (`MembershipList`), so a
 * position identifies a peer.
 *
 * Worked example: in a cluster of four, ada starts an exchange with bob. (By default, nodes use this form from eight nodes on.)
 *
 * ```
 *                                        dan  cleo   bob   ada     sent as
 * 1. position, by hash                     0     1     2     3     one fingerprint of the list
 * 2. heartbeats that ada knows           500    93   180   100     one checksum
 * 3. digest: line 2 modulo 91             45     2    89     9     P%},
 * 4. heartbeats that bob knows           502    90   183    98
 * 5. bob restores line 2                 500    93   180   100
 * 6. reply: how far bob is ahead           2     0     3     0     %#&
 * 7. heartbeats that both know now       502    93   183   100
 * ```
 *
 * Line 5 takes the candidate nearest to line 4. For cleo, the digit 2 may mean 2, 93, 184 and so on, and 93 is nearest to 90.
 * Line 6 leaves out the zero at its end.
 *
 * If bob knew only 454 for dan, he would restore 409. The checksum would not match, so he would use none of the heartbeats, and
 * ada would repeat the digest with names.
 */
import type { PeerTable } from '../../membership/peer-table.js'
import { pickSome, randomBelow } from '../../lib/random.js'
import { digestRowOf } from '../../state/peer-state.js'
import type { Context } from '../../step.js'
import { type EncodedPeers, encodeHeartbeats, encodePeers, encodeSections, positionalCapacity } from './encode-peers.js'
import { type Digest, goneOf, requestRow } from '../digest.js'
import { recentRounds } from '../../tuning.js'
import { RowList } from '../message-budget.js'

/**
 * Encodes peers. With `isAll` it starts at position 0, and may return `undefined` if not all fit. Otherwise it starts
 * at a random position.
 */
type Encode = (context: Context, peers: PeerTable, isAll: boolean, budget: number) => EncodedPeers | undefined

/** One of the forms of a positional digest. */
export interface PositionalForm {
  readonly encode: Encode
  /** Whether rows list the peers that changed lately, if the digest does not cover all. */
  readonly namesChanged: boolean
}

/** For nodes with another membership list: in `count` sections. */
export const inSections = (count: number): PositionalForm => ({
  encode: (context, peers, isAll, budget) =>
    encodeSections(context, peers, isAll ? 0 : randomBelow(context.random, count), count, budget),
  namesChanged: true,
})

/** Without sections, for nodes with the same membership list. */
const withoutSections =
  (encode: typeof encodePeers, isAtRest: boolean): Encode =>
  (context, peers, isAll, budget) => {
    const { size } = peers.store.membershipList
    const capacity = positionalCapacity(context, size, budget, isAtRest)
    if (isAll && capacity.maxPeers < size) return undefined
    return encode(context, peers, isAll ? 0 : randomBelow(context.random, size), budget, capacity)
  }

/** For nodes with the same membership list: with the versions of each peer. */
export const withVersions: PositionalForm = { encode: withoutSections(encodePeers, false), namesChanged: true }

/** For nodes with the same membership list and the same versions. One fingerprint replaces all versions. */
export const withVersionsFingerprint = (fingerprint: number): PositionalForm => ({
  encode: withoutSections(
    (_, peers, start, __, capacity) => encodeHeartbeats(peers, fingerprint, start, capacity),
    true,
  ),
  namesChanged: false,
})

/**
 * Makes a positional digest of at most `budget` bytes. It also has rows: requests, the peers that failed or left, and if it does not cover
 * all peers, those that changed lately.
 */
export const makePositionalDigest = (
  context: Context,
  peers: PeerTable,
  budget: number,
  { encode, namesChanged }: PositionalForm,
): Digest => {
  const { now, random, settings, sizes } = context
  const nowMs = now.monotonicMs
  const list = new RowList(sizes)
  const gone = goneOf(peers)
  list.addAll(peers.takeRequested().map(requestRow), budget / 4)
  for (const replica of pickSome(random, gone, gone.length)) {
    if (!list.add(digestRowOf(replica, nowMs), budget / 2)) break
  }
  const { size } = peers.store.membershipList
  const all = encode(context, peers, true, budget - list.bytes)
  if (all?.peers === size) return { complete: false, rows: list.rows, positional: all.sent, peers: size }
  const changed = namesChanged ? peers.gossipedSince(nowMs - recentRounds * settings.roundIntervalMs) : []
  for (const replica of changed) {
    if (replica.status === 'alive' && !list.add(digestRowOf(replica, nowMs), budget / 2)) break
  }
  const some = encode(context, peers, false, budget - list.bytes)
  return { complete: false, rows: list.rows, positional: some?.sent, peers: some?.peers ?? 0 }
}
