import { catchError, EMPTY, filter, from, map, merge, type Observable, takeUntil } from 'rxjs'
import { BoundedMap } from '../../core/lib/bounded-map.js'
import type { PeerName } from '../../index.js'
import type { Gap } from '../../messages/index.js'
import type { Servers } from './servers.js'

/**
 * Emits `true` when this server has missed events, and `false` when a server may only have crashed.
 *
 * A sender that runs counts the broadcasts that a server has missed. It does not count the packets that it has routed past a server
 * which was failed for long, or those that are on their way when it leaves.
 */
export const losses$ = (
  { messages, gossip, keys, roster, closed$ }: Servers,
  isRouted: boolean,
): Observable<boolean> => {
  const longFailed = new BoundedMap<PeerName, number>(1000)
  const isCertain = ({ peer, count }: Gap): boolean => {
    if (peer === undefined || count !== undefined) return true
    const { status, generation = 0 } = gossip.peers.get(peer) ?? {}
    if (status === 'failed') longFailed.set(peer, generation)
    return isRouted && status === 'alive' && longFailed.get(peer) === generation
  }
  const withoutGoodbye$ = keys.membership$.pipe(
    filter(({ kind, peer }) => isRouted && kind === 'left' && roster.absences.some(([, absent]) => absent === peer)),
  )
  // A client may have connected before the node has joined, and `messages` reports no gap for that time.
  const joined$ = from(messages.ready()).pipe(catchError(() => EMPTY))
  const others$ = merge(withoutGoodbye$, joined$).pipe(map(() => true))
  return merge(messages.gaps$.pipe(map(isCertain)), others$).pipe(takeUntil(closed$))
}
