import type { PeerGroup } from '../membership/peer-group.js'
import type { Context } from '../step.js'
import type { Suspicion } from '../evidence/suspicion.js'
import { maxReporters, unreachableQuorum } from '../evidence/tuning.js'
import { recentRefutationRounds, timeToRefute, unconfirmedFactor } from './tuning.js'

// `live` contains the suspect and not this node. So its size is the number of nodes that could report the suspect.

/** Whether enough nodes cannot connect to the suspect to rule out a pause. */
const isCrash = (live: PeerGroup, { unreachableFrom }: Suspicion): boolean =>
  unreachableFrom.length >= Math.min(unreachableQuorum, live.size)

const expectedReporters = (live: PeerGroup): number => Math.min(maxReporters, live.size)

/** Whether the suspicion needs no further confirmations. */
export const isConfirmed = (live: PeerGroup, suspicion: Suspicion): boolean =>
  isCrash(live, suspicion) || suspicion.reporters >= expectedReporters(live)

/** Whether a second node reports the suspicion. True if there is no second node. */
export const isShared = (live: PeerGroup, { reporters }: Suspicion): boolean => reporters >= Math.min(2, live.size)

/**
 * When a suspicion expires, on the monotonic clock. Each confirmation shortens the timeout (Lifeguard, section IV.B).
 *
 * The short timeout for crashes does not apply soon after a refutation. A refutation suggests that the network causes false
 * suspicions. When there are many, refutations spread more slowly.
 */
export const suspicionExpiresMs = (
  context: Context,
  live: PeerGroup,
  suspicion: Suspicion,
  lastRefutationMs: number,
): number => {
  if (isCrash(live, suspicion)) {
    const isRecent = suspicion.sinceMs - lastRefutationMs < recentRefutationRounds * context.settings.roundIntervalMs
    return suspicion.unreachableSinceMs + timeoutMs(context, isRecent ? 'pause' : 'crash')
  }
  const confirmed = isConfirmed(live, suspicion) ? 1 : Math.log(suspicion.reporters) / Math.log(expectedReporters(live))
  const factor = unconfirmedFactor - (unconfirmedFactor - 1) * confirmed
  return suspicion.sinceMs + factor * timeoutMs(context, 'pause')
}

const timeoutMs = ({ settings, roundTrips }: Context, cause: keyof typeof timeToRefute): number => {
  const time = timeToRefute[cause]
  return Math.max(
    time.rounds * settings.roundIntervalMs,
    time.roundTrips * roundTrips.medianMs,
    time.pushes * settings.rumorDelayMs,
  )
}
