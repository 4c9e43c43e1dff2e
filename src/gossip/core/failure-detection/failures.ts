import { filter, map, merge, mergeMap, type Observable, type SchedulerLike, tap, timer } from 'rxjs'
import type { Rumor } from '../replication/rumors.js'
import type { State } from '../state/node-state.js'
import { isSilent, phiOf } from '../state/peers/phi-of-peer.js'
import type { Replica } from '../state/peers/replica.js'
import { declareFailed } from '../state/peers/status-changes.js'
import { maxReporters, minProbingMs, refutationMargin, timeToRefute } from '../state/tuning.js'
import type { Evaluation } from './phi-evaluations.js'
import { isOutageTolerated } from './probes.js'

/** How many peers must declare a confirmed suspect failed before we follow suit. A single peer may itself be faulty. */
const declarationQuorum = 2

/**
 * After an unreachable peer refutes a suspicion, we use a longer timeout for suspected crashes. This is how many rounds
 * the longer timeout stays in effect.
 */
const recentRefutationRounds = 5

/** An unconfirmed suspicion lasts twice as long, because the reporter may be the faulty node. */
const unconfirmedFactor = 2

/**
 * When a suspected peer runs out of time to refute the suspicion, declares the peer failed and emits it. The deadline
 * is recomputed on every report and evaluation.
 */
export const declareFailures = (
  suspects$: Observable<Replica>,
  evaluations$: Observable<Evaluation>,
  state: State<'own' | 'peers' | 'lossRate' | 'roundTrips'>,
  scheduler: SchedulerLike,
): Observable<Replica> => {
  const { peers, settings } = state
  const remainingMs = (peer: Replica): number => expiresMs(state, peer) - scheduler.now()
  // An unconfirmed suspicion may never have reached the peer, so the lack of a refutation proves little. In that case,
  // also require the peer's heartbeats to have stopped.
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

/** Gossips each failure, so an overloaded peer can declare it too instead of waiting to detect it firsthand. */
export const failureRumors = (failures$: Observable<Replica>): Observable<Rumor> =>
  failures$.pipe(map((peer) => ({ kind: 'rumor', topic: 'status', peer, pushes: declarationQuorum })))

/**
 * Returns the time at which a suspicion expires, in awake time. Each confirmation shortens the timeout (Lifeguard,
 * section IV.B).
 *
 * We don't use the short crash timeout if an unreachable peer recently refuted a suspicion. That suggests the network
 * is causing false suspicions. Many of those at once slow down refutations, so a live peer could miss the short
 * timeout.
 *
 * An overloaded node waits longer, because its awake time runs slowly and its round trips are long. It skips that extra
 * wait if peers have declared the suspect failed. The base timeout still applies: those peers may have been cut off
 * from the suspect by a partition that just healed, so the suspect needs a chance to refute.
 */
const expiresMs = (state: State<'peers' | 'roundTrips'>, peer: Replica): number => {
  const { suspicion, failedProbes, slowestRefutationMs } = peer.liveness
  if (suspicion === undefined) return Infinity
  // Any live node except the suspect can report it. `live` counts the suspect but not us, which cancels out, so
  // `live.size` is the number of possible reporters.
  const { live, refutedMs } = state.peers
  const { roundIntervalMs, pauseToleranceMs } = state.settings
  const declarations = failedProbes?.reportedFailedBy.size ?? 0
  const isDeclared = declarations >= declarationQuorum && suspicion.isConfirmed(live.size)
  const ageMs = state.now.monotonicMs - suspicion.sinceMonotonicMs
  if (suspicion.isCrash(live.size)) {
    const isRecent = suspicion.sinceMs - refutedMs < recentRefutationRounds * roundIntervalMs
    const time = isRecent ? timeToRefute.crashAfterRefutation : timeToRefute.crash
    // A peer whose port is blocked may be much farther away than the rest, and probes can't measure the round trip to
    // it. Use its slowest refutation so far to estimate how much time it needs.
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

/** Estimates how long a suspicion and its refutation take to travel on this network. */
const travelMs = (
  { settings, roundTrips }: State<'roundTrips'>,
  time: { readonly roundTrips: number; readonly pushes: number },
): number => Math.max(time.roundTrips * roundTrips.medianMs, time.pushes * settings.rumorDelayMs)
