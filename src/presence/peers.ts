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
  switchMap,
  take,
  takeUntil,
  tap,
  timer,
} from 'rxjs'
import type { Gossip, PeerName } from '../index.js'
import { messageOf } from '../lib/show.js'
import type { Members } from './members.js'

/** A node with any schema. */
export type AnyGossip = Pick<Gossip, 'name' | 'namespace' | 'peers' | 'members$' | 'status$' | 'diagnostics$'>

/**
 * Lists the entries of each peer from the moment at which its copy is current until `graceMs` after it has gone.
 *
 * Emits once, when the lists are complete. A new node cannot get the entries of a peer that went before it joined. So each node that
 * still lists such entries publishes a flag, and the new node waits for these flags to expire.
 */
export const followPeers$ = <M>(gossip: AnyGossip, members: Members<M>, graceMs: number): Observable<unknown> => {
  const [keys, flags] = [gossip.namespace('presence'), gossip.namespace('presence:grace')]
  const grace$ = graceMs === 0 ? of(0) : timer(graceMs, keys.scheduler)
  const raiseFlag = (): void => {
    try {
      flags.set('', true, { ttlMs: graceMs })
    } catch (cause) {
      keys.report({ kind: 'sink', message: `new nodes will not wait for the grace of presence: ${messageOf(cause)}` })
    }
  }

  /** Follows a peer until its next membership event. Emits whenever the lists need not wait for it. */
  const follow$ = (peer: PeerName): Observable<unknown> => {
    const session = members.begin(peer)
    const listed$ = keys.isCurrent$(peer).pipe(
      tap((isCurrent) => (session.isCurrent = isCurrent)),
      switchMap((isCurrent) => (isCurrent ? members.read$(session, keys.keys(peer)) : EMPTY)),
    )
    // A copy that cannot catch up, for example because this node is full, must not hold back the lists of all others.
    const lagging$ = gossip.diagnostics$.pipe(
      filter((found) => found.kind === 'replication-lag' && found.peer === peer),
    )
    const nextEvent$ = keys.membership$.pipe(filter((event) => event.peer === peer))
    const gone$ = defer(() => {
      session.isCurrent = false
      if (graceMs > 0 && session.entries.size > 0) raiseFlag()
      return grace$.pipe(mergeMap(() => members.end$(session)))
    })
    return concat(merge(listed$, lagging$).pipe(takeUntil(nextEvent$)), gone$)
  }

  // Not the value of the update: `read$` may have seen the result of later updates already.
  const updates$ = keys.updates$.pipe(tap(({ peer, key }) => members.update(peer, key, keys.value(peer, key))))
  const newcomers$ = keys.membership$.pipe(
    filter(({ kind }) => kind === 'joined' || kind === 'recovered' || kind === 'restarted'),
    mergeMap(({ peer }) => follow$(peer)),
  )
  const noFlags$ = flags.values$('').pipe(filter(({ size }) => size === 0))
  return defer(() => {
    const alive = [...gossip.peers.values()].filter(({ status }) => status === 'alive')
    const complete$ = combineLatest([of(0), ...alive.map(({ name }) => follow$(name))]).pipe(
      exhaustMap(() => concat(merge(noFlags$, grace$).pipe(take(1)), NEVER)),
    )
    return merge(merge(updates$, newcomers$).pipe(ignoreElements()), complete$)
  })
}
