/** Infers gaps from our own pauses, during which a sender can come and go without our ever hearing of it. */
import { EMPTY, filter, from, interval, map, merge, mergeMap, type Observable, of, take, takeUntil, timer } from 'rxjs'
import { type Instant, sleptMsBetween } from '../../../lib/pure/clock.js'
import { PauseDetector } from '../../common/pause-detector.js'
import type { MessagesContext } from '../context.js'
import type { Gap } from '../types.js'

/** What we hear this soon after a pause may have been waiting in a socket since the pause began. */
const backlogMs = 1000

/** A heartbeat has to be this late for us to count it as a pause. */
const lateHeartbeatMs = 1500

const unknownGap = (): Gap => ({ peer: undefined, count: undefined })

/** @param longAbsenceMs How long we can be cut off and still hear about every sender that came and went meanwhile. */
export const pauseGaps$ = (context: MessagesContext, longAbsenceMs: number): Observable<Gap> => {
  const { gossip, host, namespace, scheduler } = context
  const { goneGossipMs, heartbeatIntervalMs } = host.settings
  const sleptMsSince = (before: Instant): number => sleptMsBetween(before, namespace.clock())

  /**
   * A shorter pause can hide how long a partition lasted, because we can't declare a failure while we're paused, and
   * the backlog makes peers look alive. Emits a gap if a peer is next heard from after a long silence.
   */
  const afterSilence$ = (paused: Instant, resumedMs: number): Observable<Gap> =>
    from(host.knownPeers()).pipe(
      filter(({ status }) => status === 'alive'),
      mergeMap(({ name, liveness }) => {
        const silentSinceMs = Math.min(liveness.heardMonotonicMs, paused.monotonicMs)
        return gossip.heartbeats$.pipe(
          filter(() => liveness.heardMonotonicMs > resumedMs + backlogMs),
          take(1),
          filter(() => liveness.heardMonotonicMs - silentSinceMs + sleptMsSince(paused) >= goneGossipMs),
          map((): Gap => ({ peer: name, count: undefined })),
        )
      }),
      take(1),
      // By then we've declared a silent peer failed, and its return causes a gap anyway.
      takeUntil(timer(goneGossipMs + 2 * backlogMs, scheduler)),
    )

  // Heartbeats need no extra timer, unless they're so far apart that the time between two looks like a long absence.
  const tickMs = Math.min(heartbeatIntervalMs, longAbsenceMs / 4)
  const ticks$ = tickMs === heartbeatIntervalMs ? gossip.heartbeats$ : interval(tickMs, scheduler)
  // Other work doesn't count, because a node that's too busy to gossip is cut off too.
  const watched = { ticks$, steps$: EMPTY, settings: host.settings }
  const minMs = Math.min(tickMs + lateHeartbeatMs, longAbsenceMs)
  const pauses$ = new PauseDetector(watched, namespace.clock, minMs).pauses$.pipe(
    mergeMap((paused) => {
      const resumedMs = namespace.clock().monotonicMs
      const isLong = resumedMs - paused.monotonicMs + sleptMsSince(paused) >= longAbsenceMs
      return isLong ? of(unknownGap()) : afterSilence$(paused, resumedMs)
    }),
  )
  const freezes$ = host.freezes$.pipe(
    filter(({ forMs }) => forMs >= longAbsenceMs),
    map(unknownGap),
  )
  return merge(pauses$, freezes$)
}
