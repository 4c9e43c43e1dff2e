import { filter, map, merge, mergeMap, type Observable, type SchedulerLike, tap, timer } from 'rxjs'
import type { Rumor } from '../replication/rumors.js'
import type { State } from '../state/node-state.js'
import { isSilent, phiOf } from '../state/peers/phi-of-peer.js'
import type { Replica } from '../state/peers/replica.js'
import { declareFailed } from '../state/peers/status-changes.js'
import { maxReporters, minProbingMs, refutationMargin, timeToRefute } from '../state/tuning.js'
import type { Evaluation } from './phi-evaluations.js'
import { isOutageTolerated } from './probes.js'

/** A node follows so many others that have declared a confirmed suspect failed. A single one may be the faulty node. */
const declarationQuorum = 2

/** For this many rounds after a refutation by an unreachable peer, a suspected crash gets the longer timeout. */
const recentRefutationRounds = 5

/** A suspicion without a confirmation lasts twice as long, because the reporter may be the faulty node. */
const unconfirmedFactor = 2

/** Declares a suspect failed when its time to refute is over, and emits it. Each report and evaluation recomputes that time. */
export const failures = (
  suspects$: Observable<Replica>,
  evaluations$: Observable<Evaluation>,
  state: State<'own' | 'peers' | 'lossRate' | 'roundTrips'>,
  scheduler: SchedulerLike,
): Observable<Replica> => {
  const { peers, settings } = state
  const remainingMs = (peer: Replica): number => expiresMs(state, peer) - scheduler.now()
  // The peer may never have received an unconfirmed suspicion, so it fails only if its heartbeats have stopped too.
  const isCredible = (peer: Replica): boolean =>
    (peer.liveness.suspicion?.reporters.length ?? 0) >= Math.min(2, peers.live.size) || isSilent(state, peer)
  const expiringSoon$ = evaluations$.pipe(
    map(({ peer }) => peer),
    filter((peer) => remainingMs(peer) <= settings.evaluationIntervalMs),
  )
  return merge(suspects$, expiringSoon$).pipe(
    mergeMap((peer) => timer(Math.ceil(remainingMs(peer)), scheduler).pipe(map(() => peer))),
    filter((peer) => peers.isLive(peer) && remainingMs(peer) <= 0 && isCredible(peer)),
    tap((peer) => declareFailed(state, peer, phiOf(state, peer))),
  )
}

/** Tells other nodes of each failure, so that an overloaded one can follow without waiting for its rounds. */
export const failureRumors = (failures$: Observable<Replica>): Observable<Rumor> =>
  failures$.pipe(map((peer) => ({ kind: 'rumor', topic: 'status', peer, pushes: declarationQuorum })))

/**
 * When the suspicion of a peer expires, in awake time. Each confirmation shortens the timeout (Lifeguard, section IV.B).
 *
 * The short timeout for crashes does not apply soon after an unreachable peer has refuted. That suggests that the network causes false
 * suspicions. When there are many, refutations spread more slowly.
 *
 * An overloaded node waits longer, because its awake time runs slowly and its round trips are long. Declarations of other nodes end
 * only that extra time: they may come from the other side of a partition that has just healed.
 */
const expiresMs = (state: State<'peers' | 'roundTrips'>, peer: Replica): number => {
  const { suspicion, failedProbes, slowestRefutationMs } = peer.liveness
  if (suspicion === undefined) return Infinity
  const { live, refutedMs } = state.peers // `live` has the suspect and not this node, so its size counts the possible reporters
  const { roundIntervalMs, pauseToleranceMs } = state.settings
  const declarations = failedProbes?.reportedFailedBy.size ?? 0
  const isDeclared = declarations >= declarationQuorum && suspicion.isConfirmed(live.size)
  const ageMs = state.now.monotonicMs - suspicion.sinceMonotonicMs
  if (suspicion.isCrash(live.size)) {
    const isRecent = suspicion.sinceMs - refutedMs < recentRefutationRounds * roundIntervalMs
    const time = isRecent ? timeToRefute.crashAfterRefutation : timeToRefute.crash
    // No probe measures the round trip to a peer whose port is blocked, and that peer may be much farther away than the others.
    const distanceMs = refutationMargin * slowestRefutationMs
    const crashMs = Math.max(time.rounds * roundIntervalMs, distanceMs)
    if (isDeclared && ageMs >= crashMs) return suspicion.sinceMs
    const outageMs = isOutageTolerated(state, peer) ? pauseToleranceMs : 0
    return suspicion.unreachableSinceMs + Math.max(crashMs, outageMs, travelMs(state, time))
  }
  const pauseMs = pauseToleranceMs - minProbingMs
  if (isDeclared && ageMs >= pauseMs) return suspicion.sinceMs
  const reporters = suspicion.reporters.length
  const expected = Math.min(maxReporters, live.size)
  const confirmed = reporters >= expected ? 1 : Math.log(reporters) / Math.log(expected)
  const factor = unconfirmedFactor - (unconfirmedFactor - 1) * confirmed
  return suspicion.sinceMs + factor * Math.max(pauseMs, travelMs(state, timeToRefute.pause))
}

/** The time that a suspicion and its refutation may need on this network. */
const travelMs = (
  { settings, roundTrips }: State<'roundTrips'>,
  time: { readonly roundTrips: number; readonly pushes: number },
): number => Math.max(time.roundTrips * roundTrips.medianMs, time.pushes * settings.rumorDelayMs)
