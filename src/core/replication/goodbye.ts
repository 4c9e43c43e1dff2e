import { auditTime, filter, map, mergeMap, type Observable, type SchedulerLike, startWith, withLatestFrom } from 'rxjs'
import { distinct } from '../lib/address.js'
import { filterMap } from '../lib/operators.js'
import type { Request } from '../rounds/exchange.js'
import { digestOf } from '../state/digests/digest.js'
import type { Delta, RumorMessage, Sender } from '../state/messages/message.js'
import type { State } from '../state/node-state.js'
import { envelopeOf, type Outgoing } from '../state/routing.js'
import { goodbyeWitnesses } from '../state/tuning.js'
import type { Merged } from './incoming-deltas.js'
import { lastPushes, type PushState } from './pushes.js'
import { packRumor, rumorBytes } from './rumors.js'

/**
 * The last messages of a node that leaves: its unsent writes, and its goodbye. A node whose name is contested sends none, because the
 * peers do not know its generation, and another process may be using the name.
 */
export const goodbyes = (
  leaves$: Observable<unknown>,
  merged$: Observable<Merged>,
  state: PushState,
): Observable<Outgoing> => {
  // The last initiator knows this node, even if this node has not added it as a peer.
  const lastInitiator$ = merged$.pipe(
    filterMap(({ message }) => (message.type === 'digest' ? [message.sender] : undefined)),
    startWith([]),
  )
  return leaves$.pipe(
    filter(() => state.claim.holder === undefined),
    withLatestFrom(lastInitiator$),
    mergeMap(([, initiators]) => leave(state, initiators)),
  )
}

const leave = (state: PushState, alsoTo: readonly Sender[]): Outgoing[] => {
  const { own, peers, writes, sizes, now, random, settings } = state
  writes.release()
  let freeBytes = rumorBytes(state)
  const pushes = sizes.deltaHeader(own) + own.entries.bytes > freeBytes ? lastPushes(state) : []
  own.leave(now.monotonicMs)
  // Peers that leave at the same moment may have said goodbye only to this node.
  const justLeft = peers.left.filter(({ changedMs }) => now.monotonicMs - changedMs < settings.roundIntervalMs)
  const deltas: Delta[] = []
  for (const peer of [own, ...justLeft]) {
    const packed = packRumor(state, peer, freeBytes)
    if (packed === undefined || packed.bytes > freeBytes) continue
    deltas.push(packed.delta)
    freeBytes -= packed.bytes
  }
  const message: RumorMessage = { type: 'rumor', ...envelopeOf(state), deltas }
  const addresses = [...peers.live.pick(random, settings.goodbyeFanout), ...alsoTo].map(({ address }) => address)
  return [...pushes, ...distinct(addresses).map((to): Outgoing => ({ kind: 'send', to, message }))]
}

/** After peers have recovered, asks about the failed peers that this node no longer gossips. They may have left while it was cut off. */
export const missedGoodbyeChecks = (
  merged$: Observable<Merged>,
  state: State<'own' | 'peers' | 'budget'>,
  scheduler: SchedulerLike,
): Observable<Request> =>
  merged$.pipe(
    filter(({ changes }) => changes.some(({ kind }) => kind === 'recovered')),
    auditTime(state.settings.heartbeatIntervalMs, scheduler),
    map(() => state.peers.longFailed),
    filter((longFailed) => longFailed.length > 0),
    map((longFailed) => digestOf(state, longFailed)),
    mergeMap((digest) =>
      state.peers.live
        .pick(state.random, goodbyeWitnesses)
        .map(({ address }): Request => ({ purpose: 'probe', to: address, digest })),
    ),
  )
