import { type IntervalEstimate, maxPhi, phi } from '../evidence/phi.js'
import { type FailedProbes, unansweredPhi } from '../evidence/probe-loss.js'
import type { PeerName } from '../messages/message.js'
import type { State } from '../node-state.js'
import type { Replica } from './replica.js'

/** Phi of a refused or timed-out connection. It assumes that 1 in 1,000 attempts to connect to a live process fails. */
const unreachablePhi = 3

/** With digests of `restingDigestBytes`, a node learns a newer heartbeat of about this many peers in each round. */
const heartbeatsPerRestingRound = 64

/**
 * The intervals at which the heartbeats of a peer arrive. Those of a large cluster get longer as soon as it comes to rest, because each
 * digest then lists only some peers. The measured mean would take minutes to follow.
 */
const intervalsOf = ({ peers, settings }: State<'peers'>, { liveness: { intervals } }: Replica): IntervalEstimate => {
  const restingMs = (peers.live.size / heartbeatsPerRestingRound) * settings.roundIntervalMs
  return restingMs > intervals.meanMs ? { meanMs: restingMs, deviationMs: intervals.deviationMs } : intervals
}

export const silencePhi = (state: State<'peers'>, replica: Replica, silentMs = replica.liveness.silentMs): number =>
  phi(intervalsOf(state, replica), silentMs, state.settings.phi)

export const isSilent = (state: State<'peers'>, replica: Replica): boolean =>
  silencePhi(state, replica) >= state.settings.suspectPhi

/** -log10 of the probability that a live peer fails the probes that this one has failed. */
export const probesPhi = ({ lossRate }: State<'lossRate'>, { liveness: { failedProbes } }: Replica): number =>
  failedProbes ? unansweredPhi(failedProbes.unanswered, lossRate) + failedProbes.unreachable * unreachablePhi : 0

/**
 * The total phi of a peer. Its parts are logarithms of probabilities, so they add up: the silence, the failed probes, and
 * `suspectPhi` if another node suspects the peer or has declared it failed.
 */
export const phiOf = (
  state: State<'own' | 'peers' | 'lossRate'>,
  replica: Replica,
  silence = silencePhi(state, replica),
): number => {
  const { own, settings } = state
  const { suspicion, failedProbes } = replica.liveness
  const isFailedElsewhere = (failedProbes?.reportedFailedBy.size ?? 0) > 0
  const isReported = isFailedElsewhere || suspicion?.reporters.some((name) => name !== own.name) === true
  return Math.min(maxPhi, silence + probesPhi(state, replica) + (isReported ? settings.suspectPhi : 0))
}

/** The phi of each live peer at an awake time, which may be later than the last step. */
export const phisOfLivePeers = (
  state: State<'own' | 'peers' | 'lossRate'>,
  awakeMs: number,
): ReadonlyMap<PeerName, number> => {
  const silenceOf = (peer: Replica): number => silencePhi(state, peer, awakeMs - peer.liveness.intervals.lastMs)
  return new Map(Array.from(state.peers.live, (peer) => [peer.name, phiOf(state, peer, silenceOf(peer))]))
}

/** A heartbeat may be this many average intervals old when it arrives. In a larger cluster it has passed more nodes. */
const intervalsUnderWay = ({ peers }: State<'peers'>): number => Math.max(3, Math.log2(peers.live.size) - 1)

/**
 * A heartbeat that the peer cannot have reached by now, as far as this node knows. Heartbeats up to it may still be passed on after a
 * crash, so they neither refute a suspicion nor end a failure.
 */
export const unreachedHeartbeat = (state: State<'peers'>, replica: Replica): number => {
  const behindMs = replica.liveness.silentMs + intervalsUnderWay(state) * intervalsOf(state, replica).meanMs
  return Math.min(Number.MAX_SAFE_INTEGER, replica.heartbeat + Math.ceil(behindMs / state.settings.heartbeatIntervalMs))
}

/** The record of a peer's failed probes. The first call starts it. */
export const failedProbesOf = (state: State<'peers'>, replica: Replica): FailedProbes =>
  replica.liveness.failedProbes ?? replica.liveness.doubted(unreachedHeartbeat(state, replica))
