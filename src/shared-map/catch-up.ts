import {
  BehaviorSubject,
  catchError,
  concat,
  defer,
  delayWhen,
  distinctUntilChanged,
  EMPTY,
  exhaustMap,
  filter,
  from,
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
import { written$ } from '../api/own-values.js'
import { exhaustMapBy, filterMap } from '../core/lib/operators.js'
import type { Namespace, PeerName } from '../index.js'
import type { MapContext } from './context.js'
import type { Exchange } from './exchange.js'
import type { Holder, Holders } from './holders.js'

const tickMs = 1000
/** A longer time between two ticks is a pause. Peers report a node as failed only after a longer one. */
const pauseMs = 2500
const parallelExchanges = 4

/**
 * Decides when this node compares its copy with other holders. The copy is current when every live holder has answered since the start,
 * since the last pause of this process, and since that holder has recovered. Then the node compares with its partners, to get what a
 * writer could not deliver.
 */
export class CatchUp {
  /** `isCurrent` for a new subscriber, and then each change. */
  readonly isCurrent$: Observable<boolean>
  readonly #hasCaughtUp = new BehaviorSubject(false)
  readonly #pauses = new Subject<void>()
  /** The last moment at which this process is known to have run. */
  #awakeAt: ReturnType<Namespace['clock']>

  /** @param loaded$ Completes when the store has the entries of the file. */
  constructor(
    private readonly context: MapContext,
    private readonly holders: Holders,
    private readonly exchange: Exchange,
    loaded$: Observable<unknown>,
  ) {
    const { space, closed$ } = context
    this.#awakeAt = space.clock()
    this.isCurrent$ = this.#hasCaughtUp.pipe(
      map(() => this.isCurrent()),
      distinctUntilChanged(),
      takeUntil(closed$),
    )
    const answering$ = written$(space, () => exchange.answerComparisons())
    const running$ = defer(() => {
      this.#awakeAt = space.clock()
      return merge(this.#catchUps$(), this.#repairs$())
    })
    const steps$ = concat(loaded$, space.membersKnown$, answering$, running$)
    merge(this.#publishWhileAlone$(), steps$).pipe(takeUntil(closed$)).subscribe()
  }

  /** It looks for a pause first, and then starts to catch up: after a pause, a timer of the application may run before the next tick. */
  isCurrent(): boolean {
    this.#detectPause()
    return this.#hasCaughtUp.value
  }

  /** A suspension of the machine shows only in the wall clock. */
  #detectPause(): void {
    const before = this.#awakeAt
    const now = this.context.space.clock()
    this.#awakeAt = now
    if (Math.max(now.monotonicMs - before.monotonicMs, now.wallMs - before.wallMs) > pauseMs) this.#pauses.next()
  }

  /** A sole seed admits nodes before its members have dialled it again. These nodes must wait for its answer. */
  #publishWhileAlone$(): Observable<unknown> {
    const { gossip } = this.context
    return gossip.status$.pipe(
      filter((status) => (status === 'starting' || status === 'ready') && gossip.peers.size === 0),
      exhaustMap(() => this.holders.publish$()),
    )
  }

  /** Catches up now, and after each recovery of a holder. A pause makes all answers worthless, so the node then begins again. */
  #catchUps$(): Observable<unknown> {
    const recoveries$ = this.context.space.membership$.pipe(
      filter(({ kind, peer }) => kind === 'recovered' && this.holders.live.has(peer)),
    )
    const whileAwake$ = (answered: Set<Holder>): Observable<unknown> =>
      recoveries$.pipe(
        startWith('now'),
        exhaustMap(() => this.#catchUp$(answered)),
      )
    return this.#pauses.pipe(
      startWith('now'),
      switchMap(() => whileAwake$(new Set())),
    )
  }

  /**
   * Compares with the holders that have not answered yet. If none of them has a full copy, the map is new, or its holders were replaced
   * during a pause. Then this node searches for others.
   */
  #catchUp$(answered: Set<Holder>): Observable<unknown> {
    const { holders, exchange } = this
    const compareAll$ = holders.askAll$((holder) => exchange.compare$(holder, { introduces: true }), answered)
    const search$ = concat(this.#meetAll$(new Set()), compareAll$)
    const begin = (): void => this.#hasCaughtUp.next(false)
    const end = (): void => {
      exchange.hasFullCopy = true
      this.#hasCaughtUp.next(true)
    }
    return compareAll$.pipe(
      toArray(),
      delayWhen(() => holders.publish$()),
      mergeMap((results) => (results.some(({ hasFullCopy }) => hasFullCopy) ? EMPTY : search$)),
      tap({ subscribe: begin, complete: end }),
    )
  }

  /**
   * Gossips once with each live member that is no holder, and with those that this reveals. Such members name no newcomers. But of two
   * nodes that gossip with each of them, the later one learns of the earlier one.
   */
  #meetAll$(met: Set<PeerName>): Observable<unknown> {
    const { gossip, space } = this.context
    const meet$ = (name: PeerName) => (this.holders.live.has(name) ? EMPTY : space.exchange$(name))
    return defer(() => {
      const alive = [...gossip.peers.values()].filter(({ status }) => status === 'alive')
      const unmet = alive.map(({ name }) => name).filter((name) => !met.has(name))
      if (unmet.length === 0) return EMPTY
      for (const name of unmet) met.add(name)
      return concat(from(unmet).pipe(mergeMap(meet$, parallelExchanges)), this.#meetAll$(met))
    })
  }

  /** Compares with one partner at each tick. The next turn of that partner makes up for a comparison that fails. */
  #repairs$(): Observable<unknown> {
    return interval(tickMs, this.context.space.scheduler).pipe(
      tap(() => this.#detectPause()),
      filter(() => this.#hasCaughtUp.value),
      filterMap((tick) => this.holders.partner(tick)),
      exhaustMapBy(
        (partner) => partner,
        (partner) => this.exchange.compare$(partner).pipe(catchError(() => EMPTY)),
      ),
    )
  }
}
