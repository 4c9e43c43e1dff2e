import {
  BehaviorSubject,
  catchError,
  EMPTY,
  filter,
  from,
  interval,
  map,
  mergeMap,
  type Observable,
  share,
  startWith,
  switchMap,
  take,
  takeUntil,
  tap,
  timeInterval,
  timer,
} from 'rxjs'
import type { Namespace, PeerName } from '../../../gossip/index.js'
import { clockRefreshMs, clockToleranceMs, ClusterClock } from '../../common/cluster-clock.js'
import type { Messages } from '../../messages/for-features.js'

const timeTopic = 'time'
/** How long the peers have to answer. The first request also opens a connection, which takes several round trips. */
const timeoutMs = 8000
/** A slower answer may differ from the own clock only because it is old, for example after a pause of this process. */
const maxRoundTripMs = 2000

/**
 * Collects the clocks of the peers for the `ClusterClock` that all entity types of a node follow. A wrong clock would
 * otherwise erase idempotency keys, fire timers early, and postpone events.
 */
export class PeerClocks {
  /** The wall clock of each peer minus the monotonic clock of this node. */
  readonly #offsetsMs = new Map<PeerName, number>()
  /** The peers with an open request. A change of the members leaves it running. */
  readonly #asked = new Set<PeerName>()
  readonly #clusterClock: ClusterClock
  readonly #isCompared = new BehaviorSubject(false)

  /** Emits when a peer has confirmed the clock of this node, or all peers have had their time to answer. */
  readonly compared$ = this.#isCompared.pipe(filter(Boolean), take(1))
  /** Asks the peers while it has a subscriber. Subscribe once the node knows the members. */
  readonly work$: Observable<never>

  constructor(
    private readonly messages: Messages,
    private readonly namespace: Namespace,
  ) {
    this.#clusterClock = new ClusterClock(namespace, {
      isCurrent: () => this.#isCompared.value,
      offsetsMs: () => [...this.#offsetsMs.values()],
    })
    messages.answer(timeTopic, () => namespace.clock().wallMs)
    const rounds$ = interval(clockRefreshMs, namespace.scheduler).pipe(startWith(0))
    this.work$ = messages.peers$.pipe(
      switchMap((peers) => rounds$.pipe(map(() => peers))),
      mergeMap((peers) => this.#round$(peers)),
      share(),
    )
  }

  /** Like the clock of the node, but `wallMs` is the time of the cluster. */
  readonly clock: Namespace['clock'] = () => {
    const own = this.namespace.clock()
    return { monotonicMs: own.monotonicMs, wallMs: this.#clusterClock.nowMs(own) }
  }

  #round$(peers: ReadonlySet<PeerName>): Observable<never> {
    for (const peer of this.#offsetsMs.keys()) if (!peers.has(peer)) this.#offsetsMs.delete(peer)
    const wanted = [...peers].filter((peer) => this.#clusterClock.isOwnWrong || !this.#offsetsMs.has(peer))
    const askOnce$ = (peer: PeerName): Observable<never> => {
      if (this.#asked.has(peer)) return EMPTY
      this.#asked.add(peer)
      // `finalize` would run only after the round has completed.
      const end = () => this.#asked.delete(peer)
      const timeout$ = timer(timeoutMs, this.namespace.scheduler)
      const asking$ = this.#ask$(peer).pipe(takeUntil(timeout$))
      return asking$.pipe(tap({ complete: end, unsubscribe: end }))
    }
    const complete = (): void => {
      if (this.#asked.size === 0) this.#isCompared.next(true)
    }
    return from(wanted).pipe(mergeMap(askOnce$), tap({ complete }))
  }

  #ask$(peer: PeerName): Observable<never> {
    return this.messages.request(peer, timeTopic, null, { timeoutMs }).pipe(
      catchError(() => EMPTY), // The next round asks again.
      timeInterval(this.namespace.scheduler),
      mergeMap(({ value: peerMs, interval: roundTripMs }) => {
        if (typeof peerMs !== 'number') return EMPTY
        const { monotonicMs, wallMs } = this.namespace.clock()
        const agrees = Math.abs(peerMs - wallMs) <= clockToleranceMs
        if (!agrees && roundTripMs > maxRoundTripMs) return this.#ask$(peer)
        this.#offsetsMs.set(peer, peerMs - monotonicMs)
        if (agrees) this.#isCompared.next(true)
        return EMPTY
      }),
    )
  }
}
