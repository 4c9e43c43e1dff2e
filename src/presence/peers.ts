import {
  combineLatest,
  concat,
  defer,
  EMPTY,
  exhaustMap,
  filter,
  ignoreElements,
  merge,
  mergeMap,
  NEVER,
  type Observable,
  of,
  shareReplay,
  switchMap,
  take,
  takeUntil,
  tap,
  timer,
} from 'rxjs'
import type { Gossip, PeerName } from '../index.js'
import { messageOf } from '../lib/show.js'
import type { Members } from './members.js'

/** A copy that cannot catch up, because this node is full or cannot reach the peer, holds back the lists of the others this long. */
const maxLagMs = 20_000

/**
 * Lists the entries of each peer from the moment at which its copy is current until `graceMs` after it has gone.
 *
 * Emits once, when the lists are complete. A new node cannot get the entries of a peer that went before it joined. So each node that
 * still lists such entries publishes a flag, and the new node waits for these flags to expire.
 */
export const followPeers$ = <M>(gossip: Gossip, members: Members<M>, graceMs: number): Observable<unknown> => {
  const [keys, flags] = [gossip.namespace('presence'), gossip.namespace('presence:grace')]
  const grace$ = graceMs === 0 ? of(0) : timer(graceMs, keys.scheduler)
  const raiseFlag = (): void => {
    try {
      flags.set('', true, { ttlMs: graceMs })
    } catch (cause) {
      keys.report({ kind: 'sink', message: `new nodes will not wait for the grace of presence: ${messageOf(cause)}` })
    }
  }

  const reportLag = (peer: PeerName): void => {
    const message = `presence lists no new entries of ${peer}, because the copy of that peer has not caught up for ${maxLagMs / 1000} s: check the limits of this node, and that the peer accepts connections`
    keys.report({ kind: 'replication-lag', message, peer })
  }

  /** Follows a peer until its next membership event, and lists it after `start$`. Emits whenever the lists need not wait for it. */
  const follow$ = (peer: PeerName, start$: Observable<unknown> = of(0)): Observable<unknown> => {
    const session = members.begin(peer)
    const listed$ = start$.pipe(
      switchMap(() => keys.isCurrent$(peer)),
      tap((isCurrent) => (session.isCurrent = isCurrent)),
      switchMap((isCurrent) => (isCurrent ? members.read$(session) : EMPTY)),
    )
    const lagging$ = keys.isCurrent$(peer).pipe(
      switchMap((isCurrent) => (isCurrent ? EMPTY : timer(maxLagMs, keys.scheduler))),
      tap(() => reportLag(peer)),
    )
    const nextEvent$ = keys.membership$.pipe(filter((event) => event.peer === peer))
    const gone$ = defer(() => {
      session.isCurrent = false
      if (graceMs > 0 && session.entries.size > 0) raiseFlag()
      return grace$.pipe(mergeMap(() => members.end$(session)))
    })
    return concat(merge(listed$, lagging$).pipe(takeUntil(nextEvent$)), gone$)
  }

  const updates$ = keys.updates$.pipe(tap(({ peer, key }) => members.refresh(peer, key)))
  const newcomers$ = keys.membership$.pipe(
    filter(({ kind }) => kind === 'joined' || kind === 'recovered' || kind === 'restarted'),
    mergeMap(({ peer }) => follow$(peer)),
  )
  const noFlags$ = flags.values$('').pipe(filter(({ size }) => size === 0))
  return defer(() => {
    const alive = [...gossip.peers.values()].filter(({ status }) => status === 'alive')
    // The first peers are listed together. Otherwise the old entry of a user who has moved could come and go before the new one.
    const allCurrent$ = combineLatest(alive.map(({ name }) => keys.isCurrent$(name).pipe(filter(Boolean))))
    const start$ = merge(allCurrent$, grace$, timer(maxLagMs, keys.scheduler)).pipe(
      take(1),
      shareReplay({ bufferSize: 1, refCount: true }),
    )
    const complete$ = combineLatest([of(0), ...alive.map(({ name }) => follow$(name, start$))]).pipe(
      exhaustMap(() => concat(merge(noFlags$, grace$).pipe(take(1)), NEVER)),
    )
    return merge(merge(updates$, newcomers$).pipe(ignoreElements()), complete$)
  })
}
