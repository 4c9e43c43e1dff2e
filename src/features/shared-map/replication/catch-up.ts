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
  identity,
  map,
  merge,
  mergeMap,
  type Observable,
  startWith,
  switchMap,
  takeUntil,
  tap,
  toArray,
} from 'rxjs'
import { hostFor } from '../../../gossip/for-features.js'
import { exhaustMapBy, filterMap, perform } from '../../../lib/pure/operators.js'
import type { PeerName } from '../../../gossip/index.js'
import type { Pauses } from './pauses.js'
import type { EntryExchange } from './entry-exchange.js'
import type { RemoteReplica, MapReplicaSet } from './replica-set.js'
import type { MapStoreContext } from '../persistence/store-sync.js'

const parallelExchanges = 4
/** After each change or difference, a replica compares at this many ticks: once with each partner. Then it is at rest. */
const activeTicks = 2
/** At rest it compares once in this many ticks. The number is even, so the partner stays the same and their connection stays open. */
const restingTicks = 8

/**
 * Schedules anti-entropy. This replica is current once it has compared its entries with every live replica. It must repeat that after
 * a pause of this process, and with each replica that recovers from a failure. While it is current, it compares with its partners,
 * which repairs the writes that their writers could not deliver.
 *
 * A replica with a store is not current before it also has the stored entries.
 */
export class CatchUp {
  /** Emits the value of `isCurrent`, and then each change. */
  readonly isCurrent$: Observable<boolean>
  readonly #hasCaughtUp = new BehaviorSubject(false)

  /** @param loaded$ Completes when durable storage no longer delays the first comparison. */
  constructor(
    private readonly context: MapStoreContext,
    private readonly replicaSet: MapReplicaSet,
    private readonly exchange: EntryExchange,
    private readonly pauses: Pauses,
    loaded$: Observable<unknown>,
  ) {
    const { namespace, storeSync, closed$ } = context
    this.isCurrent$ = merge(this.#hasCaughtUp, storeSync?.loaded$ ?? EMPTY).pipe(
      map(() => this.isCurrent()),
      distinctUntilChanged(),
      takeUntil(closed$),
    )
    const running$ = defer(() => {
      exchange.answerComparisons(() => this.isCurrent())
      return merge(this.#catchUps$(), this.#antiEntropy$())
    })
    const steps$ = concat(loaded$, namespace.membersKnown$, running$)
    merge(this.#registerWhileAlone$(), steps$).pipe(takeUntil(closed$)).subscribe()
  }

  /** Checks for a pause first, because after a pause a timer of the application may run before the next tick. */
  isCurrent(): boolean {
    this.pauses.check()
    return this.#hasCaughtUp.value && this.context.storeSync?.isLoaded !== false
  }

  /**
   * Registers at once if this node has no peers. A restarted seed admits new nodes before the old members have reconnected, and those
   * new nodes must wait for its answer.
   */
  #registerWhileAlone$(): Observable<unknown> {
    const { gossip } = this.context
    return gossip.status$.pipe(
      filter((status) => (status === 'starting' || status === 'ready') && gossip.peers.size === 0),
      exhaustMap(() => this.replicaSet.register$()),
    )
  }

  /** Catches up now, and whenever a replica recovers. After a pause all earlier answers are stale, so it starts over. */
  #catchUps$(): Observable<unknown> {
    const recoveries$ = this.context.namespace.membership$.pipe(
      filter(({ kind, peer }) => kind === 'recovered' && this.replicaSet.live.has(peer)),
    )
    const whileAwake$ = (answered: Set<RemoteReplica>): Observable<unknown> =>
      recoveries$.pipe(
        startWith('now'),
        exhaustMap(() => this.#catchUp$(answered)),
      )
    return this.pauses.pauses$.pipe(
      startWith('now'),
      switchMap(() => whileAwake$(new Set())),
    )
  }

  /**
   * Compares with the replicas that have not answered yet. If none of them is current, either the map is new or all replicas were
   * paused or replaced. This node then looks for replicas that it does not know yet.
   */
  #catchUp$(answered: Set<RemoteReplica>): Observable<unknown> {
    const { replicaSet, exchange, pauses } = this
    const compare$ = (replica: RemoteReplica) =>
      exchange.compare$(replica, { registers: true }).pipe(tap(() => pauses.noteAnswer(replica.name)))
    const compareAll$ = replicaSet.askAll$(compare$, answered)
    const search$ = concat(this.#discoverReplicas$(new Set()), compareAll$)
    const begin = (): void => this.#hasCaughtUp.next(false)
    const end = (): void => {
      exchange.hasFullCopy = true
      pauses.noteCaughtUp()
      this.#hasCaughtUp.next(true)
    }
    return compareAll$.pipe(
      toArray(),
      delayWhen(() => replicaSet.register$()),
      mergeMap((results) => (results.some(({ isCurrent }) => isCurrent) ? EMPTY : search$)),
      tap({ subscribe: begin, complete: end }),
    )
  }

  /**
   * Gossips once with each live member that has no replica, including the members that it learns of meanwhile. Such members do not
   * report joiners. But if two new replicas both gossip with all of them, the later replica learns of the earlier one.
   */
  #discoverReplicas$(met: Set<PeerName>): Observable<unknown> {
    const { gossip, namespace } = this.context
    const meet$ = (name: PeerName) => (this.replicaSet.live.has(name) ? EMPTY : namespace.exchange$(name))
    return defer(() => {
      const alive = [...gossip.peers.values()].filter(({ status }) => status === 'alive')
      const unmet = alive.map(({ name }) => name).filter((name) => !met.has(name))
      if (unmet.length === 0) return EMPTY
      for (const name of unmet) met.add(name)
      return concat(from(unmet).pipe(mergeMap(meet$, parallelExchanges)), this.#discoverReplicas$(met))
    })
  }

  /**
   * Compares with one partner at each tick. A failed comparison needs no retry, because the same partner comes up again.
   *
   * A replica at rest skips most ticks. It pulls at once from a replica that shows it another hash, so a repair does not wait at each hop.
   */
  #antiEntropy$(): Observable<unknown> {
    const { replicaSet, exchange, context } = this
    let quietTicks = 0
    const isAtRest = (): boolean => quietTicks > activeTicks
    const endRest = (): void => {
      quietTicks = 0
    }
    const changes$ = merge(replicaSet.changed$, context.table.changes$).pipe(perform(endRest))
    const differing$ = exchange.differingReplicas$.pipe(filter(isAtRest), tap(endRest))
    const partners$ = hostFor(context.gossip).ticks$.pipe(
      tap(() => {
        quietTicks += 1
      }),
      map((_, tick) => tick),
      filterMap((tick) => (isAtRest() && tick % restingTicks !== 0 ? undefined : replicaSet.partner(tick))),
    )
    return merge(changes$, partners$, differing$).pipe(
      filter(() => this.#hasCaughtUp.value),
      exhaustMapBy(identity, (partner) => exchange.compare$(partner).pipe(catchError(() => EMPTY))),
      filter(({ hasDiffered }) => hasDiffered),
      tap(endRest),
    )
  }
}
