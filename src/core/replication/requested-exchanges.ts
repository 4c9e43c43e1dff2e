import { filter, map, merge, mergeMap, type Observable, of, type SchedulerLike, take, timer } from 'rxjs'
import type { Exchange } from '../rounds/exchange.js'
import { type DigestState, largestDigest } from '../state/digests/digest.js'
import type { Effect } from '../state/journal.js'
import type { PeerName } from '../state/messages/message.js'
import type { Merged } from './incoming-deltas.js'

/** Two attempts usually suffice. More are needed if messages are lost, and no number does while one side keeps writing. */
const maxAttempts = 4

/**
 * Exchanges that a library requests. Each is repeated until a reply shows that the peer lacked nothing of this node, and that this node
 * knows all its peers. So of two nodes that exchange with the same peer, the later one learns of the earlier one.
 */
export const requestedExchanges = (
  requested$: Observable<{ readonly peer: PeerName; readonly id: number }>,
  merged$: Observable<Merged>,
  ask: Exchange,
  state: DigestState,
  scheduler: SchedulerLike,
): Observable<Effect> => {
  /** Emits once, when the attempts are over. */
  const attempts$ = (name: PeerName, attempt = 1): Observable<unknown> => {
    const peer = state.peers.get(name)
    if (peer?.status !== 'alive') return of(true)
    const request = { purpose: 'peer', to: peer.address, peer, digest: largestDigest(state) } as const
    const isComplete$ = merged$.pipe(
      filter((merged) => merged.request === request),
      map(({ message, hasAllPeers }) => {
        const lacksOwn = message.type === 'reply' && message.rows.some((row) => row.name === state.own.name)
        return hasAllPeers && !lacksOwn && peer.maxVersion >= peer.heardVersion
      }),
    )
    const failed$ = ask(request).pipe(
      filter(({ kind }) => kind !== 'late'),
      map(() => false),
    )
    const retry$ = timer(state.settings.rumorDelayMs, scheduler).pipe(mergeMap(() => attempts$(name, attempt + 1)))
    return merge(isComplete$, failed$).pipe(
      take(1),
      mergeMap((isComplete) => (isComplete || attempt === maxAttempts ? of(true) : retry$)),
    )
  }
  return requested$.pipe(
    mergeMap(({ peer, id }) => attempts$(peer).pipe(map((): Effect => ({ kind: 'exchanged', id })))),
  )
}
