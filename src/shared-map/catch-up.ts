import {
  BehaviorSubject,
  catchError,
  concat,
  defer,
  distinctUntilChanged,
  EMPTY,
  endWith,
  exhaustMap,
  filter,
  from,
  ignoreElements,
  interval,
  map,
  merge,
  mergeMap,
  type Observable,
  startWith,
  Subject,
  switchMap,
  takeUntil,
  tap,
  toArray,
} from 'rxjs'
import { exhaustMapBy, filterMap } from '../core/lib/operators.js'
import type { Peer, PeerName } from '../index.js'
import type { Exchange } from './exchange.js'
import type { Holder, Holders, MapContext } from './holders.js'

const tickMs = 1000
/** A longer time between two ticks is a pause. Peers report a node as failed only after a longer one. */
const pauseMs = 2500
const parallelExchanges = 4

/**
 * Decides when this node compares its copy with other holders. It is current when every live holder has answered since the start, since
 * the last pause, and since that holder has recovered. Then it compares with its partners, to get what a writer could not deliver.
 *
 * @param loaded$ Completes when the store has the entries of the file.
 */
export const keepCurrent = (
  context: MapContext,
  holders: Holders,
  exchange: Exchange,
  loaded$: Observable<unknown>,
) => {
  const { gossip, space, closed$ } = context
  const hasCaughtUp = new BehaviorSubject(false)
  const pauses = new Subject<void>()
  let lastTick = space.clock()

  /** Detects a pause at once, because a timer of the application may run before the tick. A suspension shows only in the wall clock. */
  const isCurrent = (): boolean => {
    const [before, now] = [lastTick, space.clock()]
    lastTick = now
    if (Math.max(now.monotonicMs - before.monotonicMs, now.wallMs - before.wallMs) > pauseMs) pauses.next()
    return hasCaughtUp.value
  }

  /** Members without the map name no newcomers. Of two nodes that gossip with each of them, the later one learns of the earlier one. */
  const meetAll$ = (met = new Set<PeerName>()): Observable<unknown> =>
    defer(() => {
      const others = [...gossip.peers.values()].filter(({ name, status }) => status === 'alive' && !met.has(name))
      for (const { name } of others) met.add(name)
      const meet$ = ({ name }: Peer) => (holders.live.has(name) ? EMPTY : space.exchange$(name))
      return others.length === 0 ? EMPTY : concat(from(others).pipe(mergeMap(meet$, parallelExchanges)), meetAll$(met))
    })

  /** If no holder has a full copy, the map is new, or its holders were replaced during a pause. Then this node searches for others. */
  const catchUp$ = (answered: Set<Holder>): Observable<boolean> => {
    const compareAll$ = holders.askAll$((holder) => exchange.compare$(holder, true), answered)
    return compareAll$.pipe(
      toArray(),
      tap(() => holders.publish()),
      mergeMap((haveCopy) => (haveCopy.includes(true) ? EMPTY : concat(meetAll$(), compareAll$))),
      tap({ complete: () => (exchange.hasCopy = true) }),
      ignoreElements(),
      startWith(false),
      endWith(true),
    )
  }

  const recoveries$ = space.membership$.pipe(filter(({ kind, peer }) => kind === 'recovered' && holders.live.has(peer)))
  const whileAwake$ = (answered: Set<Holder>) =>
    recoveries$.pipe(
      startWith(0),
      exhaustMap(() => catchUp$(answered)),
    )
  const catchUps$ = pauses.pipe(
    startWith(0),
    switchMap(() => whileAwake$(new Set())),
    tap((isDone) => hasCaughtUp.next(isDone)),
  )
  const comparisons$ = interval(tickMs, space.scheduler).pipe(
    filterMap((tick) => (isCurrent() ? holders.partner(tick) : undefined)),
    exhaustMapBy(
      (partner) => partner,
      (partner) => exchange.compare$(partner).pipe(catchError(() => EMPTY)),
    ),
  )
  // A sole seed admits nodes before its members have dialled it again. These nodes must wait for its answer.
  const alone$ = gossip.status$.pipe(
    filter(({ kind }) => (kind === 'starting' || kind === 'ready') && gossip.peers.size === 0),
    tap(() => holders.publish()),
  )
  const running$ = defer(() => {
    lastTick = space.clock()
    exchange.answerComparisons()
    return merge(catchUps$, comparisons$)
  })
  const work$ = merge(alone$, concat(loaded$, space.membersKnown$, running$))
  work$.pipe(takeUntil(closed$)).subscribe()
  return { isCurrent, isCurrent$: hasCaughtUp.pipe(map(isCurrent), distinctUntilChanged(), takeUntil(closed$)) }
}
