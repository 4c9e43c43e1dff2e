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
import type { MapRpc } from './rpc.js'
import type { RemoteReplica, MapReplicaSet } from './replica-set.js'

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
    private readonly replicaSet: MapReplicaSet,
    private readonly rpc: MapRpc,
    loaded$: Observable<unknown>,
  ) {
    const { space, closed$ } = context
    this.#awakeAt = space.clock()
    this.isCurrent$ = this.#hasCaughtUp.pipe(
      map(() => this.isCurrent()),
      distinctUntilChanged(),
      takeUntil(closed$),
    )
    const answering$ = written$(space, () => rpc.answerComparisons())
    const running$ = defer(() => {
      this.#awakeAt = space.clock()
      return merge(this.#catchUps$(), this.#antiEntropy$())
    })
    const steps$ = concat(loaded$, space.membersKnown$, answering$, running$)
    merge(this.#registerWhileAlone$(), steps$).pipe(takeUntil(closed$)).subscribe()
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
  #registerWhileAlone$(): Observable<unknown> {
    const { gossip } = this.context
    return gossip.status$.pipe(
      filter((status) => (status === 'starting' || status === 'ready') && gossip.peers.size === 0),
      exhaustMap(() => this.replicaSet.register$()),
    )
  }

  /** Catches up now, and after each recovery of a holder. A pause makes all answers worthless, so the node then begins again. */
  #catchUps$(): Observable<unknown> {
    const recoveries$ = this.context.space.membership$.pipe(
      filter(({ kind, peer }) => kind === 'recovered' && this.replicaSet.live.has(peer)),
    )
    const whileAwake$ = (answered: Set<RemoteReplica>): Observable<unknown> =>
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
  #catchUp$(answered: Set<RemoteReplica>): Observable<unknown> {
    const { replicaSet, rpc } = this
    const compareAll$ = replicaSet.askAll$((replica) => rpc.compare$(replica, { registers: true }), answered)
    const search$ = concat(this.#discoverReplicas$(new Set()), compareAll$)
    const begin = (): void => this.#hasCaughtUp.next(false)
    const end = (): void => {
      rpc.hasFullCopy = true
      this.#hasCaughtUp.next(true)
    }
    return compareAll$.pipe(
      toArray(),
      delayWhen(() => replicaSet.register$()),
      mergeMap((results) => (results.some(({ hasFullCopy }) => hasFullCopy) ? EMPTY : search$)),
      tap({ subscribe: begin, complete: end }),
    )
  }

  /**
   * Gossips once with each live member that is no holder, and with those that this reveals. Such members name no newcomers. But of two
   * nodes that gossip with each of them, the later one learns of the earlier one.
   */
  #discoverReplicas$(met: Set<PeerName>): Observable<unknown> {
    const { gossip, space } = this.context
    const meet$ = (name: PeerName) => (this.replicaSet.live.has(name) ? EMPTY : space.exchange$(name))
    return defer(() => {
      const alive = [...gossip.peers.values()].filter(({ status }) => status === 'alive')
      const unmet = alive.map(({ name }) => name).filter((name) => !met.has(name))
      if (unmet.length === 0) return EMPTY
      for (const name of unmet) met.add(name)
      return concat(from(unmet).pipe(mergeMap(meet$, parallelExchanges)), this.#discoverReplicas$(met))
    })
  }

  /** Compares with one partner at each tick. The next turn of that partner makes up for a comparison that fails. */
  #antiEntropy$(): Observable<unknown> {
    return interval(tickMs, this.context.space.scheduler).pipe(
      tap(() => this.#detectPause()),
      filter(() => this.#hasCaughtUp.value),
      filterMap((tick) => this.replicaSet.partner(tick)),
      exhaustMapBy(
        (partner) => partner,
        (partner) => this.rpc.compare$(partner).pipe(catchError(() => EMPTY)),
      ),
    )
  }
}
