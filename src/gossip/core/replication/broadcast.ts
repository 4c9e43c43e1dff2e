import { defer, delay, filter, map, merge, type Observable, type SchedulerLike, share, tap } from 'rxjs'
import { type Emit, handle, mapToMany, paced, perform } from '../../../lib/pure/operators.js'
import { announcementOf, isCut, packDelta } from '../state/digests/scuttle-depth.js'
import { entryBytesOf } from '../state/maps/entry.js'
import type { PeerState } from '../state/maps/peer-state.js'
import type { Delta } from '../state/messages/message.js'
import type { State } from '../state/node-state.js'
import type { Replica } from '../state/peers/replica.js'
import { type Outgoing, rumorWith, sendTo } from '../state/routing.js'
import { packetBytes, repairDelayPauses, repairPauses } from '../state/tuning.js'
import type { Merged } from './incoming-deltas.js'
import type { PeerChange } from './merge.js'
import { reachesAllPeers, rumorBytes } from './rumors.js'

type BroadcastState = State<'own' | 'peers' | 'joining' | 'forwards' | 'pace'>

/**
 * Spreads the writes of a large cluster, as Plumtree does (Leitão, Pereira and Rodrigues 2007): a write travels once down a tree,
 * and later announcements repair the losses. `Ring` defines the trees, and `pushes` sends the writes of all members together.
 */
export const broadcast = (
  merged$: Observable<Merged>,
  state: BroadcastState,
  scheduler: SchedulerLike,
): Observable<Outgoing> => {
  const { joining, settings } = state
  const news$ = merged$.pipe(
    // All state is new to a node that joins, but not to its peers.
    filter(() => !reachesAllPeers(state) && settings.rumorFanout > 0 && joining.hasJoined),
    mapToMany(({ changes }) => newsIn(changes)),
    share(),
  )
  return merge(news$.pipe(perform((news) => queueForward(state, news))), repairs(news$, state, scheduler))
}

/**
 * Writes from anti-entropy count as news, because a round may overtake the tree while the children wait for this node. The values that
 * arrive with the introduction of a peer do not, because they spread with the rumor of its join.
 */
const newsIn = (changes: readonly PeerChange[]): PeerChange[] => {
  const introduced = new Set(changes.filter(({ kind }) => kind === 'introduced').map(({ peer }) => peer))
  return changes.filter(({ kind, peer }) => kind === 'written' && !introduced.has(peer))
}

const queueForward = ({ peers, forwards }: BroadcastState, news: PeerChange): void => {
  const { peer, fromVersion = 0, neededByMs = -Infinity } = news
  if (peers.childrenFor(peer.name).length === 0) return
  if (!forwards.fromVersions.has(peer)) forwards.fromVersions.set(peer, fromVersion)
  forwards.neededByMs = Math.min(forwards.neededByMs, neededByMs)
}

/** The eager push: takes the queued news of each member, for this node's children in that member's tree. */
export const takeForwards = (state: BroadcastState): Map<Replica, readonly Delta[]> => {
  const { forwards } = state
  if (forwards.fromVersions.size === 0) return new Map()
  const deltas = takeBatch(state, forwards.fromVersions, (member, version) => smallDelta(state, member, version))
  // The rest has waited already.
  forwards.neededByMs = forwards.fromVersions.size === 0 ? Infinity : -Infinity
  return new Map(Array.from(byChild(state, deltas), ([child, wanted]) => [child, spendCredit(child, wanted)]))
}

/**
 * The lazy push: announces news to this node's successors, which pull what they lack and forward it. The announcements are delayed,
 * because a successor would otherwise pull writes that are on their way. The renewals of a busy cluster are on their way for longer, so
 * anti-entropy and `renewalChecks` repair those.
 */
const repairs = (
  news$: Observable<PeerChange>,
  state: BroadcastState,
  scheduler: SchedulerLike,
): Observable<Outgoing> =>
  defer(() => {
    const { peers, pace, now, settings } = state
    const queue = new Map<Replica, number>()
    const pauseMs = (): number => repairPauses * settings.rumorDelayMs
    const announce = (member: PeerState): Delta => announcementOf(member, now.monotonicMs)
    return news$.pipe(
      filter(({ neededByMs }) => neededByMs === undefined || !pace.isBusy),
      tap(({ peer }) => queue.set(peer, peer.maxVersion)),
      paced({ delayMs: 0, pauseMs, hasWork: () => queue.size > 0 }, scheduler),
      handle((_, emit: Emit<Delta[]>) => emit(takeBatch(state, queue, announce))),
      filter((deltas) => deltas.length > 0),
      delay(repairDelayPauses * settings.rumorDelayMs, scheduler),
      map((deltas) => rumorWith(state, deltas)),
      mapToMany((message) => peers.ring.successors.map((successor) => sendTo(successor, message))),
    )
  })

/** Takes the deltas that fit into half a message from a queue, which has one version for each member. */
const takeBatch = (
  state: BroadcastState,
  queue: Map<Replica, number>,
  deltaOf: (member: PeerState, fromVersion: number) => Delta,
): Delta[] => {
  const deltas: Delta[] = []
  let freeBytes = rumorBytes(state)
  for (const [member, fromVersion] of queue) {
    // A member that has restarted meanwhile has a new replica, to which the queued version does not apply.
    if (state.peers.live.has(member) && member.resync === undefined) {
      const delta = deltaOf(member, fromVersion)
      const bytes = state.sizes.deltaHeader(member) + entryBytesOf([delta])
      if (bytes <= freeBytes) {
        deltas.push(delta)
        freeBytes -= bytes
      } else if (deltas.length > 0) break
    }
    queue.delete(member)
  }
  return deltas
}

/** The writes after a version if they fit into a packet, and otherwise their announcement. A child pulls those at its own pace. */
const smallDelta = (state: BroadcastState, peer: PeerState, fromVersion: number): Delta => {
  const { sizes, now } = state
  const maxBytes = Math.min(packetBytes, rumorBytes(state))
  const delta = packDelta({ peer, fromVersion, isWholeMap: false }, maxBytes, sizes, now.monotonicMs)?.delta
  return delta === undefined || isCut(delta) ? announcementOf(peer, now.monotonicMs) : delta
}

const byChild = (state: BroadcastState, deltas: readonly Delta[]): Map<Replica, Delta[]> => {
  const groups = new Map<Replica, Delta[]>()
  for (const delta of deltas)
    for (const child of state.peers.childrenFor(delta.name)) groups.set(child, [...(groups.get(child) ?? []), delta])
  return groups
}

/** Flow control: a child whose credit does not cover the writes gets their announcements. Its pull then renews the credit. */
const spendCredit = (child: Replica, deltas: readonly Delta[]): readonly Delta[] => {
  const bytes = entryBytesOf(deltas)
  if (bytes > child.forwardCreditBytes)
    return deltas.map((delta) => ({ ...delta, fromVersion: delta.toVersion, entries: [] }))
  child.forwardCreditBytes -= bytes
  return deltas
}
