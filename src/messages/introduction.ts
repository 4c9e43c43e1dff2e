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
  tap,
  timer,
} from 'rxjs'
import type { Gossip, Namespace, PeerName } from '../index.js'

/** A start waits at most this long for the peers, so a cluster that cannot be reached does not block it. */
export const startTimeoutMs = 5000

/** The transport dials at most 64 addresses at once that have never answered. */
const maxParallelExchanges = 32

/**
 * Waits for the join, and then gossips once with each live peer, including those that it learns of meanwhile. Afterwards both sides
 * have each other's current registrations. Before that, a peer that appears to have no messages or no broadcasts may just have begun.
 * It gives up after `startTimeoutMs`.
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
    const pending = new Set<PeerName>()
    const ask$ = (peer: PeerName): Observable<unknown> =>
      namespace.exchange$(peer).pipe(tap({ complete: () => pending.delete(peer) }), endWith(peer))
    const askOthers$ = (): Observable<unknown> => {
      const live = [...gossip.peers.values()].filter(({ status }) => status === 'alive').map(({ name }) => name)
      const others = live.filter((peer) => !asked.has(peer) && !isKnown(peer))
      const next = others.slice(0, maxParallelExchanges - pending.size)
      for (const peer of next) {
        asked.add(peer)
        pending.add(peer)
      }
      return from(next).pipe(mergeMap(ask$))
    }
    const joined$ = gossip.status$.pipe(
      filter((status) => status !== 'idle' && status !== 'joining'),
      take(1),
    )
    return joined$.pipe(
      expand<unknown, Observable<unknown>>(() => (gossip.status === 'stopped' ? EMPTY : askOthers$())),
      ignoreElements(),
      takeUntil(timer(startTimeoutMs, namespace.scheduler)),
    )
  })
