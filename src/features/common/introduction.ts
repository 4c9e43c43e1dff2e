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

/**
 * Limits the wait for peers to 5 s, so an unreachable cluster can't block startup. It counts timer ticks rather than
 * elapsed time, so the wait takes longer if the process is starved of CPU.
 */
export const startTimeout$ = ({ scheduler }: Namespace): Observable<unknown> => afterSteps$(20, 250, scheduler)

/**
 * Waits until the node has joined, then gossips once with each live peer, including any discovered along the way, so
 * both sides have each other's current registrations. Until then, a peer that doesn't seem to use messages or
 * broadcasts may simply have started using them very recently. Gives up when `startTimeout$` fires.
 *
 * @param isKnown Returns true for peers to skip because the caller contacts them some other way.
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
