import {
  defer,
  filter,
  identity,
  ignoreElements,
  map,
  mergeMap,
  type Observable,
  type SchedulerLike,
  take,
  tap,
  timer,
} from 'rxjs'
import { formatAddress } from '../lib/address.js'
import { exhaustMapBy, filterMap, ofKind, paced } from '../lib/operators.js'
import { pickSome } from '../lib/random.js'
import type { Exchange, Request } from '../rounds/exchange.js'
import { probeDigest } from '../state/digests/digest.js'
import { entryBytesOf } from '../state/maps/entry.js'
import type { RumorMessage } from '../state/messages/message.js'
import type { State } from '../state/node-state.js'
import { silencePhi } from '../state/peers/phi-of-peer.js'
import type { Replica } from '../state/peers/replica.js'
import type { Outgoing } from '../state/routing.js'
import { maxProbesAtOnce, maxSilentProbes, packetBytes, pushCheckMs, redialDelayMs } from '../state/tuning.js'
import { isConfirmed } from './failures.js'
import type { Evaluation } from './phi-evaluations.js'

/** Probes each live peer of the stream, unless its last probe is neither answered nor overdue. `doubts` records the outcomes. */
export const probes = (
  targets$: Observable<Replica>,
  ask: Exchange,
  state: State<'own' | 'peers' | 'budget'>,
): Observable<never> =>
  targets$.pipe(
    filter((peer) => state.peers.isLive(peer)),
    exhaustMapBy(identity, (peer) => ask(probeOf(state, peer)).pipe(take(1))),
    ignoreElements(),
  )

/**
 * A probe of a peer. A `new` connection shows more than the open one: the machine of a paused process accepts it and a vanished machine
 * does not, and no large message is stuck in it.
 */
export const probeOf = (state: State<'own' | 'budget'>, peer: Replica, route?: 'new'): Request => ({
  purpose: 'probe',
  to: peer.address,
  peer,
  digest: probeDigest(state, peer),
  route,
})

/**
 * The live peers that are silent for longer than usual: phi of their silence is above `probePhi`. Together all nodes choose each of them
 * about `probers` times per heartbeat, so a peer that nobody contacts is noticed as well.
 */
export const silentPeers = (heartbeats$: Observable<unknown>, state: State<'peers'>): Observable<Replica> => {
  const { peers, random, settings } = state
  return heartbeats$.pipe(
    map(() => peers.live.filter((peer) => silencePhi(state, peer) > settings.probePhi)),
    mergeMap((silent) => {
      // Silent peers may be behind a partition, so only the others share the work with this node.
      const share = settings.probers / (peers.live.size - silent.length + 1)
      const chosen = silent.filter(({ suspicion }) => suspicion === undefined && random() < share)
      return pickSome(random, chosen, maxSilentProbes)
    }),
  )
}

/** The peers that closed a connection which this node had opened, a moment later. A crashed process closes all of them. */
export const disconnectedPeers = (
  addresses$: Observable<string>,
  { peers }: State<'peers'>,
  scheduler: SchedulerLike,
): Observable<Replica> =>
  addresses$.pipe(
    filterMap((address) => peers.at(address)),
    exhaustMapBy(identity, (peer) => timer(redialDelayMs, scheduler).pipe(map(() => peer))),
  )

/** A push has no answer, so only a probe that follows it shows whether it is stuck. Emits the target of a large push, a while later. */
export const largePushTargets = (
  pushes$: Observable<Outgoing>,
  { peers }: State<'peers'>,
  scheduler: SchedulerLike,
): Observable<Replica> =>
  pushes$.pipe(
    ofKind('send'),
    filter(({ message }) => entryBytesOf((message as RumorMessage).deltas) > packetBytes),
    filterMap(({ to }) => peers.at(formatAddress(to))),
    exhaustMapBy(identity, (peer) => timer(pushCheckMs, scheduler).pipe(map(() => peer))),
  )

/**
 * The peers in doubt that this node probes again, at most `maxProbesAtOnce` in each `evaluationIntervalMs`. It waits during indirect
 * probes. About `probers` nodes probe a suspect until the suspicion is confirmed.
 */
export const doubtedPeers = (
  evaluations$: Observable<Evaluation>,
  { peers: { live }, random, settings }: State<'peers'>,
  scheduler: SchedulerLike,
): Observable<Replica> =>
  defer(() => {
    const due = new Set<Replica>()
    const isProbed = ({ suspicion, failedProbes }: Replica): boolean =>
      suspicion === undefined
        ? failedProbes?.areHelpersAsked === false
        : !isConfirmed(live, suspicion) && random() < settings.probers / live.size
    return evaluations$.pipe(
      tap(({ peer }) => due.add(peer)),
      paced({ delayMs: 0, pauseMs: () => settings.evaluationIntervalMs, hasWork: () => due.size > 0 }, scheduler),
      mergeMap(() => {
        const chosen = pickSome(random, [...due].filter(isProbed), maxProbesAtOnce)
        due.clear()
        return chosen
      }),
    )
  })
