import {
  defer,
  delay,
  filter,
  map,
  merge,
  type Observable,
  type OperatorFunction,
  type SchedulerLike,
  share,
  tap,
} from 'rxjs'
import { type Emit, handle, mapToMany, paced } from '../lib/operators.js'
import { announcementOf, isCut, packDelta } from '../state/digests/scuttle-depth.js'
import { entryBytesOf } from '../state/maps/entry.js'
import type { PeerState } from '../state/maps/peer-state.js'
import type { Delta, RumorMessage } from '../state/messages/message.js'
import type { State } from '../state/node-state.js'
import type { Replica } from '../state/peers/replica.js'
import { envelopeOf, type Outgoing, sendTo } from '../state/routing.js'
import { forwardPauses, packetBytes, repairDelayPauses, repairPauses } from '../state/tuning.js'
import type { Merged } from './incoming-deltas.js'
import type { PeerChange } from './merge.js'
import { reachesAllPeers, rumorBytes } from './rumors.js'

type BroadcastState = State<'own' | 'peers' | 'joining'>

/** A member has written. */
interface News {
  readonly member: Replica
  /** The writes after this version are new. */
  readonly fromVersion: number
}

/**
 * Spreads the writes of a large cluster, as Plumtree does (Leitão, Pereira and Rodrigues 2007): a write travels once down a tree,
 * and later announcements repair the losses. `Ring` defines the trees, and `pushes` sends a write on its first hop.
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
  return merge(forwards(news$, state, scheduler), repairs(news$, state, scheduler))
}

/**
 * Writes from anti-entropy count as news, because a round may overtake the tree while the children wait for this node. The values that
 * arrive with the introduction of a peer do not, because they spread with the rumor of its join.
 */
const newsIn = (changes: readonly PeerChange[]): News[] => {
  const introduced = new Set(changes.filter(({ kind }) => kind === 'introduced').map(({ peer }) => peer))
  return changes
    .filter(({ kind, peer }) => kind === 'written' && !introduced.has(peer))
    .map(({ peer, fromVersion = 0 }) => ({ member: peer, fromVersion }))
}

/** The eager push: forwards the news of each member to this node's children in that member's tree. */
const forwards = (news$: Observable<News>, state: BroadcastState, scheduler: SchedulerLike): Observable<Outgoing> =>
  news$.pipe(
    filter(({ member }) => state.peers.childrenFor(member.name).length > 0),
    inBatches(
      { pauses: forwardPauses, deltaOf: (member, version) => smallDelta(state, member, version) },
      state,
      scheduler,
    ),
    handle((deltas, emit) => {
      for (const [child, wanted] of byChild(state, deltas))
        emit(sendTo(child, messageOf(state, spendCredit(child, wanted))))
    }),
  )

/**
 * The lazy push: announces all news to this node's successors, which pull what they lack and forward it. The announcements are
 * delayed, because a successor would otherwise pull writes that are on their way.
 */
const repairs = (news$: Observable<News>, state: BroadcastState, scheduler: SchedulerLike): Observable<Outgoing> => {
  const { peers, now, settings } = state
  return news$.pipe(
    inBatches({ pauses: repairPauses, deltaOf: (member) => announcementOf(member, now.monotonicMs) }, state, scheduler),
    delay(repairDelayPauses * settings.rumorDelayMs, scheduler),
    map((deltas) => messageOf(state, deltas)),
    mapToMany((message) => peers.ring.successors.map((successor) => sendTo(successor, message))),
  )
}

interface Batching {
  /** The time between two batches, as a multiple of `rumorDelayMs`. The first batch does not wait. */
  readonly pauses: number
  readonly deltaOf: (member: PeerState, fromVersion: number) => Delta
}

/** Collects news into batches that fit into one message. The queue holds one version for each member, however much it writes. */
const inBatches =
  ({ pauses, deltaOf }: Batching, state: BroadcastState, scheduler: SchedulerLike): OperatorFunction<News, Delta[]> =>
  (news$) =>
    defer(() => {
      const queue = new Map<Replica, number>()
      const pauseMs = () => pauses * state.settings.rumorDelayMs
      return news$.pipe(
        tap(({ member, fromVersion }) => queue.set(member, Math.min(fromVersion, queue.get(member) ?? Infinity))),
        paced({ delayMs: 0, pauseMs, hasWork: () => queue.size > 0 }, scheduler),
        handle((_, emit: Emit<Delta[]>) => emit(takeBatch(state, queue, deltaOf))),
        filter((deltas) => deltas.length > 0),
      )
    })

const takeBatch = (state: BroadcastState, queue: Map<Replica, number>, deltaOf: Batching['deltaOf']): Delta[] => {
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

const messageOf = (state: BroadcastState, deltas: readonly Delta[]): RumorMessage => ({
  type: 'rumor',
  ...envelopeOf(state),
  deltas,
})
