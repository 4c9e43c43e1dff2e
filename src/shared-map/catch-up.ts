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
} from 'rxjs'
import type { Instant } from '../core/lib/clock.js'
import { exhaustMapBy, filterMap } from '../core/lib/operators.js'
import type { Gossip, Namespace } from '../index.js'
import type { Exchange } from './exchange.js'
import type { Holder, Holders } from './holders.js'

const tickMs = 1000
/** A longer time between two ticks is a pause. Peers report a node as failed only after a longer one. */
const pauseMs = 2500
const parallelExchanges = 4

/**
 * Decides when this node compares its copy with other holders. It is current when every live holder has answered since the start, since
 * the last pause, and since that holder has recovered. Then it compares with its partners, to get what a writer could not deliver.
 */
export class CatchUp {
  readonly isCurrent$: Observable<boolean>
  readonly #isCurrent = new BehaviorSubject(false)
  readonly #pauses = new Subject<void>()
  #lastTick: Instant

  /** @param loaded$ Completes when the store has the entries of the file. */
  constructor(
    private readonly gossip: Gossip,
    private readonly space: Namespace,
    private readonly holders: Holders,
    private readonly exchange: Exchange,
    loaded$: Observable<unknown>,
    closed$: Observable<unknown>,
  ) {
    this.#lastTick = space.clock()
    this.isCurrent$ = this.#isCurrent.pipe(
      map(() => this.isCurrent),
      distinctUntilChanged(),
      takeUntil(closed$),
    )
    const recoveries$ = space.membership$.pipe(
      filter(({ kind, peer }) => kind === 'recovered' && holders.live.has(peer)),
    )
    const whileAwake$ = (answered: Set<Holder>): Observable<boolean> =>
      recoveries$.pipe(
        startWith(0),
        exhaustMap(() => this.#catchUp$(answered).pipe(startWith(false), endWith(true))),
      )
    const catchUps$ = this.#pauses.pipe(
      startWith(0),
      switchMap(() => whileAwake$(new Set())),
      tap((isCurrent) => this.#isCurrent.next(isCurrent)),
    )
    const comparisons$ = interval(tickMs, space.scheduler).pipe(
      filterMap((tick) => (this.isCurrent ? holders.partner(tick) : undefined)),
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
      this.#lastTick = space.clock()
      exchange.answerComparisons()
      return merge(catchUps$, comparisons$)
    })
    merge(alone$, concat(loaded$, space.membersKnown$, running$))
      .pipe(takeUntil(closed$))
      .subscribe()
  }

  /** Detects a pause at once, because a timer of the application may run before the tick. A suspension shows only in the wall clock. */
  get isCurrent(): boolean {
    const [before, now] = [this.#lastTick, this.space.clock()]
    this.#lastTick = now
    if (Math.max(now.monotonicMs - before.monotonicMs, now.wallMs - before.wallMs) > pauseMs) this.#pauses.next()
    return this.#isCurrent.value
  }

  /**
   * If no holder has a full copy, the map is new, or its holders were replaced during a pause. Members without the map name no newcomers.
   * So this node exchanges its gossip with each of them. Of two nodes that do so, the later one learns of the earlier one.
   */
  #catchUp$(answered: Set<Holder>): Observable<never> {
    const { gossip, space, holders, exchange } = this
    let hasMetCopy = false
    const compareAll$ = holders
      .askAll$((holder) => exchange.compare$(holder, true), answered)
      .pipe(tap((hasCopy) => (hasMetCopy ||= hasCopy)))
    const meetAll$ = (met: ReadonlySet<string>): Observable<unknown> =>
      defer(() => {
        const others = [...gossip.peers.values()]
          .filter(({ name, status }) => status === 'alive' && !met.has(name))
          .map(({ name }) => name)
        if (others.length === 0) return EMPTY
        const exchanges$ = from(others).pipe(
          mergeMap((peer) => (holders.live.has(peer) ? EMPTY : space.exchange$(peer)), parallelExchanges),
        )
        return concat(exchanges$, meetAll$(new Set([...met, ...others])))
      })
    const search$ = defer(() => {
      holders.publish()
      return hasMetCopy ? EMPTY : concat(meetAll$(new Set()), compareAll$)
    })
    return concat(compareAll$, search$).pipe(tap({ complete: () => (exchange.hasCopy = true) }), ignoreElements())
  }
}
