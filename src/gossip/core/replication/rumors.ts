import { defer, delay, filter, merge, type Observable, type SchedulerLike, tap } from 'rxjs'
import { type Emit, filterMap, handle, mapToMany, paced } from '../../../lib/pure/operators.js'
import { packDelta } from '../state/digests/scuttle-depth.js'
import { mayAnnounce } from '../state/join-progress.js'
import { announcementOf, type PeerState } from '../state/maps/peer-state.js'
import type { Delta, PeerName, RumorMessage, SuspicionReport } from '../state/messages/message.js'
import type { State } from '../state/node-state.js'
import { PeerSample } from '../state/peers/peer-sample.js'
import type { Replica } from '../state/peers/replica.js'
import { envelopeOf, type Outgoing, sendTo } from '../state/routing.js'
import { repairPauses, restingDigestBytes } from '../state/tuning.js'
import type { Merged } from './incoming-deltas.js'
import type { PeerChange } from './merge.js'

/** A writer with at most this many peers pushes each write to all of them. */
export const maxDirectPeers = 32

/**
 * How many pushes in a row go to different peers. In a cluster of n nodes about n * e^(-targets) nodes are a target of nobody:
 * with the default fan-out of 3 (12 targets) fewer than one in 100,000.
 */
const pushesWithoutRepetition = 4

/** After this many rounds another peer replaces one target of rumors. */
const roundsPerTarget = 8

/** The fan-out of suspicions and refutations where `rumorFanout` is 0: the failure detector relies on them. */
const minFanout = 3

/** Status changes are collected for up to this multiple of `rumorDelayMs`. They have seconds to spread. */
const maxStatusPauses = 10

/** A helper announces writes across a broken link for this many rounds. By then a link that is still broken has usually caused further probes. */
const bridgeRounds = 256

/** A peer counts as new for this multiple of `rumorDelayMs`. By then, the rumor of its join has reached all nodes. */
const newPeerPauses = 12

/** A rumor about a peer that left repeats this many of its last writes. */
const repeatedLastWrites = 16

/** Each waiting rumor extends the collection time by this multiple of `rumorDelayMs`. */
const pausesPerRumor = 4

/** A peer, or this node, about which other nodes should hear. */
export interface Rumor {
  readonly kind: 'rumor'
  /**
   * - `urgent`: a departure, a recovery, a refutation of this node, or a join in a small cluster.
   * - `join`: a join in a large cluster, and the first writes of that peer. The rumor also follows the ring, so one push is usually enough.
   * - `bridge`: writes in a small cluster. Their owner pushes them to all nodes, so the rumor only connects the ends of a broken link.
   * - `status`: a suspicion, a refutation or a failure. If these concern many peers, they are collected for longer.
   */
  readonly topic: 'urgent' | 'join' | 'bridge' | 'status'
  readonly peer: PeerState
  /** How many times to push the rumor; `rumorRepeats` by default. */
  readonly pushes?: number | undefined
}

/** Whether the cluster is so small that each writer pushes to all of its peers. */
export const reachesAllPeers = ({ peers }: State<'peers'>): boolean => peers.live.size <= maxDirectPeers

const hasBrokenLink = ({ now, settings }: State<'peers'>, peer: Replica): boolean =>
  now.awakeMs - peer.liveness.brokenLinkMs < bridgeRounds * settings.roundIntervalMs

export const rumorsOfNews = (merged$: Observable<Merged>, state: State<'peers' | 'budget'>): Observable<Rumor> =>
  merged$.pipe(
    mapToMany(({ news }) => news),
    filterMap((change) => rumorOf(state, change)),
  )

const rumorOf = (state: State<'peers' | 'budget'>, change: PeerChange): Rumor | undefined => {
  const topic = topicOf(state, change)
  if (topic === undefined) return undefined
  // A small digest asks for few of the unknown peers in a large cluster, so it needs many rounds to repair a missed join.
  const canRepairJoins = state.budget.digestBytes > restingDigestBytes
  const isPushedOnce = topic === 'bridge' || (topic === 'join' && canRepairJoins)
  return { kind: 'rumor', topic, peer: change.peer, pushes: isPushedOnce ? 1 : undefined }
}

const topicOf = (state: State<'peers'>, { kind, peer }: PeerChange): Rumor['topic'] | undefined => {
  const { now, settings } = state
  if (kind === 'refuted') return 'status'
  // A node spreads only the failures that it has declared itself.
  if (settings.rumorFanout === 0 || kind === 'reported-failed' || peer.status === 'failed') return undefined
  if (reachesAllPeers(state)) {
    if (kind !== 'written') return 'urgent'
    return hasBrokenLink(state, peer) ? 'bridge' : undefined
  }
  if (peer.status === 'left' || kind === 'recovered') return 'urgent'
  // `broadcast` spreads writes, but the tree of a new peer has gaps until all nodes know that peer.
  const isNewPeer = now.monotonicMs - peer.statusSinceMs < newPeerPauses * settings.rumorDelayMs
  return isNewPeer ? 'join' : undefined
}

/**
 * Prompts one additional round after this node has joined a large cluster. Until its peers knew it, the node got no rumors, so it may
 * have missed the peers that joined at the same time.
 */
export const roundAfterJoin = (
  joined$: Observable<unknown>,
  state: State<'peers'>,
  scheduler: SchedulerLike,
): Observable<unknown> =>
  joined$.pipe(
    delay(newPeerPauses * state.settings.rumorDelayMs, scheduler),
    filter(() => !reachesAllPeers(state)),
  )

/** How many pushes are left for each peer, in the order of their turns. */
type RumorQueue = Map<PeerName, number>

/**
 * Spreads rumors: rumor mongering with a counter (Demers et al. 1987, section 1.4). A node pushes each rumor a few times, to
 * `rumorFanout` peers each time. Anti-entropy reaches the nodes that were missed.
 *
 * A rumor tells the current state of its peer without the values. A node that lacks the announced version pulls it, so writes travel
 * once and only small announcements are redundant.
 */
export const rumorPushes = (
  rumors$: Observable<Rumor>,
  state: State<'own' | 'peers' | 'joining' | 'claim'>,
  scheduler: SchedulerLike,
): Observable<Outgoing> =>
  defer(() => {
    const { rumorDelayMs, rumorRepeats } = state.settings
    const nextTargets = rumorTargets(state)
    const spread$ = (topic: Rumor['topic'], delayMs: number, pauses: (waiting: number) => number) => {
      const queue: RumorQueue = new Map()
      const pace = { delayMs, pauseMs: () => pauses(queue.size) * rumorDelayMs, hasWork: () => queue.size > 0 }
      return rumors$.pipe(
        filter((rumor) => rumor.topic === topic),
        tap(({ peer: { name }, pushes = rumorRepeats }) => queue.set(name, Math.max(pushes, queue.get(name) ?? 0))),
        paced(pace, scheduler),
        filter(() => mayAnnounce(state)),
        handle((_, emit: Emit<Outgoing>) => {
          const message = takeMessage(state, queue, topic)
          if (message === undefined) return
          const successors = topic === 'join' ? state.peers.ring.successors : []
          const targets = topic === 'bridge' ? bridgeTargets(state, message) : nextTargets()
          for (const target of new Set([...targets, ...successors])) emit(sendTo(target, message))
        }),
      )
    }
    return merge(
      spread$('urgent', 0, () => 1),
      spread$('join', 0, () => 1),
      spread$('bridge', rumorDelayMs, () => repairPauses),
      spread$('status', rumorDelayMs, (waiting) => Math.max(1, Math.min(maxStatusPauses, pausesPerRumor * waiting))),
    )
  })

/** Up to `rumorFanout` random peers with a broken link. A writer needs no announcement of only its own writes. */
const bridgeTargets = (state: State<'peers'>, { deltas }: RumorMessage): PeerState[] =>
  state.peers.live
    .pick(state.random, maxDirectPeers)
    .filter((peer) => hasBrokenLink(state, peer) && deltas.some(({ name }) => name !== peer.name))
    .slice(0, state.settings.rumorFanout)

/** Returns a function that gives the targets of the next rumor. With new targets for each, a busy node would dial the whole cluster. */
export const rumorTargets = (state: State<'peers'>): (() => PeerState[]) => {
  const { now, settings } = state
  const fanout = settings.rumorFanout === 0 ? minFanout : settings.rumorFanout
  const sample = new PeerSample(state, pushesWithoutRepetition * fanout)
  let replacedMs = now.monotonicMs
  return () => {
    if (now.monotonicMs - replacedMs >= roundsPerTarget * settings.roundIntervalMs) {
      replacedMs = now.monotonicMs
      sample.replace()
    }
    return sample.take(fanout)
  }
}

/** Takes the rumors that fit into one message. The others stay first in the queue. */
const takeMessage = (
  state: State<'own' | 'peers'>,
  queue: RumorQueue,
  topic: Rumor['topic'],
): RumorMessage | undefined => {
  const { peers, sizes } = state
  const roomBytes = rumorBytes(state) - sizes.suspicions
  const deltas: Delta[] = []
  const suspicions: SuspicionReport[] = []
  let usedBytes = 0
  for (const [name, pushes] of [...queue]) {
    const peer = peers.stateOf(name)
    const suspicion = topic === 'status' && peer?.status === 'alive' ? peers.get(name)?.suspicionReport : undefined
    const packed = peer === undefined || suspicion !== undefined ? undefined : packRumor(state, peer, roomBytes)
    const bytes = suspicion === undefined ? (packed?.bytes ?? 0) : sizes.suspicion(suspicion)
    const fits = usedBytes + bytes <= roomBytes
    if (!fits && usedBytes > 0) continue
    queue.delete(name)
    if (!fits) continue
    if (pushes > 1) queue.set(name, pushes - 1)
    if (suspicion !== undefined) suspicions.push(suspicion)
    if (packed !== undefined) deltas.push(packed.delta)
    usedBytes += bytes
  }
  if (usedBytes === 0) return undefined
  return { type: 'rumor', ...envelopeOf(state), deltas, suspicions: suspicions.length > 0 ? suspicions : undefined }
}

/** The bytes that the rumors of one message may take: half of a message, without the envelope. */
export const rumorBytes = (state: State<'own'>): number => {
  const { cluster, sender } = envelopeOf(state)
  return state.settings.maxMessageBytes / 2 - state.sizes.envelope(cluster, sender, '')
}

/**
 * The delta of a rumor; `undefined` if the replica is not to be sent. The last writes of a peer that left go with it if they fit into
 * `maxBytes`, so that subscribers see them first.
 */
export const packRumor = (
  { own, peers, sizes, now }: State<'own' | 'peers'>,
  peer: PeerState,
  maxBytes: number,
): { delta: Delta; bytes: number } | undefined => {
  if (peer.resync !== undefined || !peers.isGossiped(peer)) return undefined
  const lastWrites = Math.max(0, peer.maxVersion - repeatedLastWrites)
  // Nobody can pull from a node that left, so its own last push carries its whole map.
  const fromVersions = peer === own ? [0, lastWrites] : [lastWrites]
  for (const fromVersion of peer.status === 'left' ? fromVersions : []) {
    const packed = packDelta({ peer, fromVersion, isWholeMap: true }, maxBytes, sizes, now.monotonicMs)
    if (packed?.delta.toVersion === peer.maxVersion) return packed
  }
  return { delta: announcementOf(peer, now.monotonicMs), bytes: sizes.deltaHeader(peer) }
}
