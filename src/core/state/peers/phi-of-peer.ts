import { Backoff } from '../../lib/pacing.js'
import type { Environment } from '../environment.js'
import { maxPhi, phi } from '../evidence/phi.js'
import { FailedProbes } from '../evidence/probe-loss.js'
import type { State } from '../node-state.js'
import { maxBackoffRounds, minBackoffRounds } from '../tuning.js'
import type { Replica } from './replica.js'

/** Phi of a peer's silence alone. */
const silencePhi = ({ settings }: Environment, { intervals, silentMs }: Replica): number =>
  phi(intervals, silentMs, settings.phi)

/** Whether the silence of a peer alone is suspicious. */
export const isSilent = (environment: Environment, replica: Replica): boolean =>
  silencePhi(environment, replica) >= environment.settings.suspectPhi

/** Phi of this node's failed probes of a peer. */
export const probesPhi = ({ lossRate }: State<'lossRate'>, { failedProbes }: Replica): number =>
  failedProbes?.phi(lossRate.estimate) ?? 0

/**
 * The total phi of a peer. Its parts are logarithms of probabilities, so they add up: the silence, the failed probes, and
 * `suspectPhi` if another node suspects the peer or has declared it failed.
 */
export const phiOf = (
  state: State<'own' | 'lossRate'>,
  replica: Replica,
  silence = silencePhi(state, replica),
): number => {
  const { own, settings } = state
  const { suspicion, failedProbes } = replica
  const isFailedElsewhere = (failedProbes?.reportedFailedBy.size ?? 0) > 0
  const isReported = isFailedElsewhere || suspicion?.isReportedByOthers(own.name) === true
  return Math.min(maxPhi, silence + probesPhi(state, replica) + (isReported ? settings.suspectPhi : 0))
}

/** A heartbeat may be this many average intervals old when it arrives. */
const intervalsUnderWay = 3

/**
 * A heartbeat that the peer cannot have reached by now, as far as this node knows. Heartbeats up to it may still be passed on after a
 * crash, so they neither refute a suspicion nor end a failure.
 */
export const unreachedHeartbeat = ({ settings }: Environment, { heartbeat, intervals, silentMs }: Replica): number => {
  const behindMs = silentMs + intervalsUnderWay * intervals.meanMs
  return Math.min(Number.MAX_SAFE_INTEGER, heartbeat + Math.ceil(behindMs / settings.heartbeatIntervalMs))
}

/** The record of a peer's failed probes. The first call starts it. */
export const failedProbesOf = (environment: Environment, replica: Replica): FailedProbes =>
  (replica.failedProbes ??= new FailedProbes(unreachedHeartbeat(environment, replica)))

/**
 * Records that a peer failed a probe but is alive, as happens when a link is cut. Each false alarm costs several nodes a probe, so the
 * backoff doubles until the peer answers this node again.
 */
export const recordFalseAlarm = ({ settings: { roundIntervalMs }, now }: Environment, replica: Replica): void => {
  replica.falseAlarms ??= new Backoff(minBackoffRounds * roundIntervalMs, maxBackoffRounds * roundIntervalMs)
  if (!replica.falseAlarms.isActive(now.awakeMs)) replica.falseAlarms.failed(now.awakeMs)
}
