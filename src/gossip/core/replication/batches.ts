import { defer, filter, merge, type Observable, type SchedulerLike, tap } from 'rxjs'
import { type Emit, handle, paced } from '../../../lib/pure/operators.js'
import type { BatchPart } from '../state/batching.js'
import type { PeerState } from '../state/maps/peer-state.js'
import type { PeerName } from '../state/messages/message.js'
import type { State } from '../state/node-state.js'
import { type Outgoing, rumorWith, sendTo } from '../state/routing.js'
import { maxHandedBytes } from '../state/tuning.js'
import { forwardedDelta, type ForwardQueue, isLiveMember, writesIn, spendCredit, takeDeltas } from './forwarding.js'
import { batchMs, type HandOverState, ackOwnWrites } from './hand-overs.js'
import type { Merged } from './incoming-deltas.js'

type BatchState = HandOverState & State<'joining'>
type Parts = Map<PeerState, BatchPart>

/**
 * Combines rewrites from many writers into one message, since a message costs far more than an extra entry.
 *
 * ```
 * writer ─┐               ┌─ relay ─── ...
 * writer ─┼─> collector ──┼─ relay ─── ...
 * writer ─┘               └─ ...
 * ```
 *
 * A collector sends the first batch down its own tree immediately, then one every `batchMs`. Relays forward without
 * waiting. Any node will act as a collector, so writers don't have to agree on which node to use. Rounds and
 * `checkRenewals` repair anything a relay drops.
 */
export const forwardBatches = (
  merged$: Observable<Merged>,
  steps$: Observable<unknown>,
  state: BatchState,
  scheduler: SchedulerLike,
): Observable<Outgoing> =>
  defer(() => {
    const { collected } = state.batching
    const relayed: Parts = new Map()
    const hasWork = (): boolean => collected.size > 0
    const send = (parts: Parts) => handle((_, emit: Emit<Outgoing>) => takeBatches(state, parts).forEach(emit))

    const collecting$ = steps$.pipe(
      filter(hasWork),
      paced({ delayMs: 0, pauseMs: () => batchMs(state), hasWork }, scheduler),
      send(collected),
    )
    const relaying$ = merged$.pipe(
      tap((merged) => {
        countWrites(state, merged)
        queueParts(state, merged, relayed)
      }),
      filter(() => relayed.size > 0),
      send(relayed),
    )
    return merge(collecting$, relaying$)
  })

const countWrites = ({ own, joining, now }: BatchState, { changes }: Merged): void => {
  if (!joining.hasJoined) return
  for (const { peer, fromVersion = 0 } of writesIn(changes))
    own.rewrites.count(peer.maxVersion - fromVersion, now.monotonicMs)
}

/** Queues every part of a hand-over or batch for our children, including parts we already had. */
const queueParts = (state: BatchState, { message }: Merged, relayed: Parts): void => {
  if (message.type !== 'rumor' || message.via === undefined) return
  const { own, peers, batching } = state
  const { via, deltas } = message
  ackOwnWrites(state, deltas)
  if (peers.childrenFor(via).length === 0) return

  const parts = via === own.name ? batching.collected : relayed
  for (const delta of deltas) {
    const member = peers.stateOf(delta.name)
    if (member?.generation !== delta.generation) continue
    const fromVersion = Math.min(delta.fromVersion, parts.get(member)?.fromVersion ?? Infinity)
    parts.set(member, { via, fromVersion, toVersion: delta.senderMaxVersion })
  }
}

/** Dequeues and packs the parts whose writes we already have. The rest stay queued until we've pulled their writes. */
const takeBatches = (state: BatchState, parts: Parts): Outgoing[] => {
  const queues = new Map<PeerName, ForwardQueue>()
  for (const [member, { via, fromVersion, toVersion }] of parts) {
    if (member.maxVersion < toVersion && isLiveMember(state, member)) continue
    parts.delete(member)
    queues.getOrInsertComputed(via, () => new Map()).set(member, fromVersion)
  }
  return [...queues].flatMap(([via, queue]) => sendDownTree(state, via, queue))
}

const sendDownTree = (state: BatchState, via: PeerName, queue: ForwardQueue): Outgoing[] => {
  const messages: Outgoing[] = []
  while (queue.size > 0) {
    const deltas = takeDeltas(state, queue, (member, version) => forwardedDelta(state, member, version, maxHandedBytes))
    if (deltas.length === 0) continue
    if (via === state.own.name) ackOwnWrites(state, deltas)
    // Share one message among the children so it's only encoded once.
    const batch = rumorWith(state, deltas, via)
    for (const child of state.peers.childrenFor(via)) {
      const covered = spendCredit(child, deltas)
      messages.push(sendTo(child, covered === deltas ? batch : rumorWith(state, covered, via)))
    }
  }
  return messages
}
