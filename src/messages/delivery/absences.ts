/**
 * The gaps that no sender can announce over a connection, because it has ended or is out of reach. The receiver derives them from
 * gossip. A sender that says goodbye publishes the number of its broadcasts, so a calm deploy causes no gap.
 */
import {
  EMPTY,
  filter,
  merge,
  mergeMap,
  type Observable,
  of,
  startWith,
  take,
  takeUntil,
  timeInterval,
  timer,
} from 'rxjs'
import { filterMap } from '../../core/lib/operators.js'
import type { PeerName } from '../../index.js'
import type { MessagesContext } from '../context.js'
import type { Gap } from '../types.js'
import { hasSaidGoodbye, type SightingChange } from './directory.js'
import type { Inbox } from './inbox.js'
import { isSameListing } from './listing.js'

/** Gossip may tell of a sender's end before its last frames arrive. If they take even longer, the gap is needless, and harms nothing. */
const lastFramesMs = 3000

const possibleGap = (peer: PeerName | undefined): Gap => ({ peer, count: undefined })

/** @param longAbsenceMs A node that is cut off for less time learns of all senders that have started and ended meanwhile. */
export const absenceGaps$ = (context: MessagesContext, inbox: Inbox, longAbsenceMs: number): Observable<Gap> => {
  const { gossip, directory, scheduler } = context
  const lastFrames$ = timer(lastFramesMs, scheduler)
  const readyMs = scheduler.now()

  const afterGoodbye$ = ({ peer, before, now }: SightingChange): Observable<Gap> => {
    if (now === undefined || !hasSaidGoodbye(now)) return EMPTY
    // Messages that were closed already are settled, or have ended before this node was ready.
    if (now.listing?.isClosed === true && isSameListing(now.listing, before?.listing)) return EMPTY
    // A node may hear only now of a sender that had left before the node was ready.
    if (directory.leftAgoMs(peer) > scheduler.now() - readyMs) return EMPTY
    return lastFrames$.pipe(
      filterMap(() => {
        // The final number may arrive after the goodbye, but it must be that of the same endpoint.
        const latest = directory.sight(peer)
        const final = hasSaidGoodbye(latest) ? latest?.listing : undefined
        const listing = now.listing === undefined || now.listing.endpointId === final?.endpointId ? final : now.listing
        if (listing === undefined) return undefined
        const { endpointId, broadcasts } = listing
        const count = broadcasts === null ? undefined : inbox.settleBroadcasts(peer, endpointId, broadcasts)
        return count === 0 ? undefined : { peer, count }
      }),
    )
  }

  const withoutGoodbye$ = ({ peer, before, now }: SightingChange): Observable<Gap> => {
    if (before === undefined || hasSaidGoodbye(before)) return EMPTY
    const endpointId = before.listing?.endpointId
    if (now?.generation === before.generation && (endpointId ?? now.listing?.endpointId) === now.listing?.endpointId)
      return EMPTY
    // A process keeps its endpoint when it only raises its generation.
    const hasEnded = (): boolean =>
      endpointId === undefined || directory.find(peer)?.endpointId !== endpointId || directory.isDown(peer)
    return lastFrames$.pipe(filterMap(() => (hasEnded() ? possibleGap(peer) : undefined)))
  }

  const duringFailure$ = ({ peer, before, now }: SightingChange): Observable<Gap> => {
    if (now?.status !== 'failed' || before?.status === 'failed' || hasSaidGoodbye(now)) return EMPTY
    const end$ = directory.sighted$.pipe(
      filter((next) => next.peer === peer && next.now?.status !== 'failed'),
      take(1),
    )
    const atReturn$ = end$.pipe(
      filterMap((next) => (next.now?.generation === now.generation ? possibleGap(peer) : undefined)),
    )
    const longFailure$ = timer(longAbsenceMs, scheduler).pipe(takeUntil(end$))
    return longFailure$.pipe(mergeMap(() => atReturn$.pipe(startWith(possibleGap(peer)))))
  }

  /** No broadcast of a peer with another format arrives. */
  const ofOtherFormat$ = ({ peer, before, now }: SightingChange): Observable<Gap> => {
    const isNew = now?.listing?.endpointId !== before?.listing?.endpointId
    return isNew && directory.formatFault(peer) !== undefined ? of(possibleGap(peer)) : EMPTY
  }

  const ownPauses$ = gossip.heartbeats$.pipe(
    timeInterval(scheduler),
    filterMap(({ interval }) => (interval >= longAbsenceMs ? possibleGap(undefined) : undefined)),
  )
  const known = [...directory.sightings].map(([peer, now]): SightingChange => ({ peer, before: undefined, now }))
  const changes$ = directory.sighted$.pipe(
    mergeMap((change) =>
      merge(afterGoodbye$(change), withoutGoodbye$(change), duringFailure$(change), ofOtherFormat$(change)),
    ),
  )
  return merge(ownPauses$, ...known.map(duringFailure$), ...known.map(ofOtherFormat$), changes$)
}
