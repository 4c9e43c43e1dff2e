import {
  concat,
  defer,
  EMPTY,
  filter,
  from,
  ignoreElements,
  interval,
  merge,
  mergeMap,
  type Observable,
  repeat,
  type SchedulerLike,
  takeWhile,
  tap,
  timer,
} from 'rxjs'
import { type Emit, handle } from '../../../lib/pure/operators.js'
import type { PushState } from '../replication/pushes.js'
import { type Exchange, type ExchangeReply, maxExchangesInFlight } from '../rounds/exchange.js'
import { probeDigest } from '../state/digests/digest.js'
import { mayAnnounce } from '../state/join-progress.js'
import { isExiting, serviceOf } from '../state/maps/peer-state.js'
import type { Replica } from '../state/peers/replica.js'
import { turnPauseMs } from '../state/tuning.js'
import {
  fitsInGoodbye,
  isConfirmed,
  isNearlyComplete,
  lastTargets,
  sentVersionOf,
  unconfirmedBytes,
} from './last-writes.js'

/** A peer has stalled if it acknowledges nothing new for this many ack timeouts. */
const stallTimeouts = 4

/**
 * How long we keep waiting for slow peers once another peer has our writes. Together with the delay before a shutdown,
 * it fits in Docker's 10 s grace period.
 */
const slowPeersMs = 4000

/** The pause between two probes of a peer, as a share of the time we've waited so far. */
const pauseShare = 0.25

interface Goal {
  readonly version: number
  /** Returns when we stop waiting for slow peers, or `Infinity` if no live peer has our writes. */
  readonly slowPeersDueMs: () => number
  /** Whether a peer that's staying has our writes. */
  readonly isSafe: () => boolean
}

/** What the passes of one flush share. */
interface Flush {
  readonly ask: Exchange
  readonly state: PushState
  readonly scheduler: SchedulerLike
  /** The peers that didn't acknowledge an earlier pass. Later passes skip them. */
  readonly givenUp: Set<Replica>
  /** When a live peer first had our writes, in awake time. */
  heldSinceMs?: number
}

/** Whether we have more writes than the goodbye can carry, and may send them. */
export const needsFlush = (state: PushState): boolean => !fitsInGoodbye(state) && mayAnnounce(state)

/**
 * Completes when peers have our writes, since nobody can pull them from us after we leave. The writes travel as usual,
 * under flow control. We only probe each peer to learn how far it has got. The application can keep writing meanwhile,
 * so we make three passes, each up to our latest version.
 */
export const flushWrites = (ask: Exchange, state: PushState, scheduler: SchedulerLike): Observable<never> =>
  defer(() => {
    const flush: Flush = { ask, state, scheduler, givenUp: new Set() }
    const hasBacklog =
      state.settings.rumorFanout === 0 ||
      !lastTargets(state).some((peer) => isNearlyComplete(state, sentVersionOf(state, peer)))
    return concat(passOverTargets(flush), passOverTree(flush, hasBacklog), passUntilConfirmed(flush))
  })

const passOverTargets = (flush: Flush): Observable<never> => passOver(flush, () => lastTargets(flush.state))

/**
 * In a large cluster, a backlog still has to travel down our tree once our targets have it. The goodbye would overtake
 * it, and our targets may be leaving too, so this pass also covers every peer that's staying.
 */
const passOverTree = (flush: Flush, hasBacklog: boolean): Observable<never> =>
  passOver(flush, () => [
    ...lastTargets(flush.state),
    ...flush.state.peers.live.filter((peer) => hasBacklog && !isExiting(serviceOf(peer))),
  ])

/**
 * Repeats while our writes are unconfirmed, but only if their backlog shrinks, because a writer that outpaces its peers
 * would never finish.
 */
const passUntilConfirmed = (flush: Flush): Observable<never> =>
  defer(() => {
    const { state } = flush
    state.writes.release()
    const backlogBytes = unconfirmedBytes(state)
    const again$ = defer(() => {
      state.writes.release()
      return !isConfirmed(state) && unconfirmedBytes(state) < backlogBytes ? passUntilConfirmed(flush) : EMPTY
    })
    return concat(passOverTargets(flush), again$)
  })

/** Waits for these peers, apart from those whose copy the goodbye can complete, so an ordinary leave doesn't wait. */
const passOver = (flush: Flush, awaited: () => readonly Replica[]): Observable<never> =>
  defer(() => {
    const { state, givenUp } = flush
    const { own, peers, writes, now } = state
    writes.release()
    const version = own.maxVersion
    const targets = [...new Set(awaited())]
    const behind = new Set(targets.filter(({ sent }) => !isNearlyComplete(state, sent.ackedVersion)))
    const hasWrites = (peer: Replica): boolean => !behind.has(peer) || peer.sent.ackedVersion >= version
    const isHolder = (peer: Replica): boolean => hasWrites(peer) && peers.isLive(peer)
    const slowPeersDueMs = (): number => {
      if (!targets.some(isHolder)) return Infinity
      flush.heldSinceMs ??= now.awakeMs
      return flush.heldSinceMs + slowPeersMs
    }
    const isSafe = (): boolean => targets.some((peer) => isHolder(peer) && !isExiting(serviceOf(peer)))
    return from(behind).pipe(
      filter((peer) => !givenUp.has(peer)),
      mergeMap((peer) => untilAcked(peer, { version, slowPeersDueMs, isSafe }, flush), maxExchangesInFlight),
      tap({
        complete: () => {
          for (const peer of behind) if (!hasWrites(peer)) givenUp.add(peer)
        },
      }),
    )
  })

/**
 * Completes when the peer has our writes up to `version`, is gone, or isn't worth waiting for:
 *
 * - Until a peer that's staying has the writes, they could be lost. We wait as long as this peer makes progress, and
 *   sit out any pause that we would normally tolerate.
 * - After that, this peer can get them from the other one, though only after our goodbye. We wait until it stalls.
 * - While any live peer has them, even a draining one, we stop when the time for slow peers is up.
 * - A peer that declines our writes without pulling them has no room, so we only wait until it stalls.
 */
const untilAcked = (
  peer: Replica,
  { version, slowPeersDueMs, isSafe }: Goal,
  { ask, state, scheduler }: Flush,
): Observable<never> => {
  const { own, peers, roundTrips, settings, now } = state
  const startMs = now.awakeMs
  let acked = { version: peer.sent.ackedVersion, atMs: startMs }
  const declined = { firstMs: Infinity, lastMs: -Infinity }
  const pauseMs = (): number =>
    Math.max(turnPauseMs, Math.min(roundTrips.timeoutMs, pauseShare * (now.awakeMs - startMs)))
  const probes$ = defer(() => ask({ purpose: 'probe', to: peer.address, peer, digest: probeDigest(state, peer) })).pipe(
    takeWhile(({ kind }) => kind !== 'timed-out'),
    tap((outcome) => {
      if (outcome.kind !== 'replied') return
      noteCompleteCopy(state, peer, outcome)
      // A peer also declines writes that it's already pulling.
      const isPulling = peer.sent.pushed?.congestion.awaitsPull(now.awakeMs) === true
      if (outcome.message.declined?.includes(own.name) !== true || isPulling) return
      declined.firstMs = Math.min(declined.firstMs, now.awakeMs)
      declined.lastMs = now.awakeMs
    }),
    repeat({ delay: () => timer(pauseMs(), scheduler) }),
  )
  const updateDeadline = (): number => {
    if (peer.sent.ackedVersion !== acked.version) acked = { version: peer.sent.ackedVersion, atMs: now.awakeMs }
    const stalledMs = acked.atMs + stallTimeouts * roundTrips.timeoutMs
    // One refusal proves nothing: a peer that resumes from a pause can send it just ahead of its pull.
    const hasNoRoom = declined.lastMs >= Math.max(stalledMs, declined.firstMs + settings.probeTimeoutMs)
    return Math.min(slowPeersDueMs(), isSafe() || hasNoRoom ? stalledMs : stalledMs + settings.pauseToleranceMs)
  }
  const isGone = (): boolean => !peers.isLive(peer) || peer.liveness.isPortClosed
  // Let a pending push go first, so that the reply to our first probe can confirm it.
  return merge(concat(timer(0, scheduler), probes$), interval(settings.rumorDelayMs, scheduler)).pipe(
    handle((_, emit: Emit<number>) => emit(updateDeadline())),
    takeWhile((deadlineMs) => peer.sent.ackedVersion < version && !isGone() && now.awakeMs < deadlineMs),
    ignoreElements(),
  )
}

/** A peer that's behind replies with a row for us, which the merge records. A reply without one confirms our row. */
const noteCompleteCopy = ({ own }: PushState, peer: Replica, { message, request }: ExchangeReply): void => {
  const { sender, rows } = message
  if (sender.name !== peer.name || sender.generation !== peer.generation) return
  const ourRow = request.digest.rows.find(({ name }) => name === own.name)
  const isBehind = rows.some(({ name }) => name === own.name)
  if (ourRow !== undefined && !isBehind) peer.sent.acknowledged(ourRow.maxVersion)
}
