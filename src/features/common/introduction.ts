import {
  defer,
  EMPTY,
  endWith,
  expand,
  filter,
  from,
  ignoreElements,
  mergeMap,
  type Observable,
  take,
  takeUntil,
} from 'rxjs'
import type { Gossip, Namespace, PeerName } from '../../gossip/index.js'
import { afterSteps$ } from './waits.js'

/** A start waits 5 s for the peers, so an unreachable cluster does not block it. A process that is short of CPU waits longer. */
export const startTimeout$ = ({ scheduler }: Namespace): Observable<unknown> => afterSteps$(20, 250, scheduler)

/**
 * Waits for the join, and then gossips once with each live peer, including those that it learns of meanwhile. Afterwards both sides
 * have each other's current registrations. Before that, a peer that appears to have no messages or no broadcasts may just have begun.
 * It gives up at `startTimeout$`.
 *
 * @param isKnown Skips the peers that the caller contacts in another way.
 */
export const introduce$ = (
  gossip: Gossip,
  namespace: Namespace,
  isKnown: (peer: PeerName) => boolean = () => false,
): Observable<never> =>
  defer(() => {
    const asked = new Set<PeerName>()
    const askOthers$ = (): Observable<unknown> => {
      const live = [...gossip.peers.values()].filter(({ status }) => status === 'alive').map(({ name }) => name)
      const others = live.filter((peer) => !asked.has(peer) && !isKnown(peer))
      for (const peer of others) asked.add(peer)
      return from(others).pipe(mergeMap((peer) => namespace.exchange$(peer).pipe(endWith(peer))))
    }
    const joined$ = gossip.status$.pipe(
      filter((status) => status !== 'idle' && status !== 'joining'),
      take(1),
    )
    return joined$.pipe(
      expand<unknown, Observable<unknown>>(() => (gossip.status === 'stopped' ? EMPTY : askOthers$())),
      ignoreElements(),
      takeUntil(startTimeout$(namespace)),
    )
  })
