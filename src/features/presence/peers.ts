import {
  auditTime,
  BehaviorSubject,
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
  share,
  shareReplay,
  switchMap,
  take,
  takeUntil,
  tap,
  timeInterval,
  timer,
} from 'rxjs'
import { liveUpdatesOf$ } from '../../gossip/for-features.js'
import type { Gossip, Namespace, PeerName } from '../../gossip/index.js'
import { messageOf } from '../../lib/show.js'
import { introduce$ } from '../common/introduction.js'
import { inSlices$, type PresenceContext, MemberSession } from './session.js'

/** How long the lists wait for a peer whose state cannot be replicated, because this node is at a limit or cannot reach the peer. */
const maxLagMs = 20_000
/** A timer that fires later than this has expired during a pause of the process. */
const maxLatenessMs = 250

const atOnce$ = of('now')

/**
 * Lists the entries of each peer, from the time when its replicated state is up to date until `graceMs` after the peer has gone.
 *
 * A new node cannot get the entries of a peer that went before it joined. So each node that still lists such entries publishes a flag,
 * and the new node waits for these flags to expire.
 */
export class PeerSessions {
  /** The latest session of each peer, until the end of its grace period. */
  readonly #sessions = new Map<PeerName, MemberSession>()
  readonly #flags: Namespace
  readonly #grace$: Observable<unknown>
  /** The number of peers whose entries this node is reading into the lists, or whose replicated state is not current. */
  readonly #pendingPeers = new BehaviorSubject(0)
  /** The timers that have expired during one pause share one catch-up. */
  readonly #caughtUp$ = defer(() => this.#catchUp$()).pipe(share())

  constructor(
    private readonly gossip: Gossip,
    private readonly context: PresenceContext,
    private readonly graceMs: number,
  ) {
    this.#flags = gossip.namespace('presence:grace')
    this.#grace$ = graceMs === 0 ? atOnce$ : this.#pauseTolerantTimer$(graceMs)
  }

  /** Follows the present peers and all later ones. Emits once, when the lists are complete. Subscribe at once. */
  followAll$(): Observable<unknown> {
    const { namespace } = this.context
    const updates$ = liveUpdatesOf$(namespace).pipe(tap(({ peer, key }) => this.#applyUpdate(peer, key)))
    const newcomers$ = namespace.membership$.pipe(
      filter(({ kind }) => kind === 'joined' || kind === 'recovered' || kind === 'restarted'),
      mergeMap(({ peer, kind }) => this.#follow$(peer, atOnce$, kind === 'recovered')),
    )
    const present$ = this.#followPresent$()
    return merge(merge(updates$, newcomers$).pipe(ignoreElements()), present$)
  }

  #followPresent$(): Observable<unknown> {
    const { namespace } = this.context
    const alive = [...this.gossip.peers.values()].filter(({ status }) => status === 'alive')
    // The first peers are listed together. Otherwise the old entry of a user who has moved could come and go before the new one.
    const allCurrent$ = combineLatest(alive.map(({ name }) => namespace.isCurrent$(name).pipe(filter(Boolean))))
    const start$ = merge(allCurrent$, this.#grace$, this.#pauseTolerantTimer$(maxLagMs)).pipe(
      take(1),
      shareReplay({ bufferSize: 1, refCount: true }),
    )
    const noFlags$ = this.#flags.values$('').pipe(filter(({ size }) => size === 0))
    const graceOver$ = merge(noFlags$, this.#grace$).pipe(take(1))
    // This stays subscribed after its only value, because it also follows these peers.
    return combineLatest([atOnce$, ...alive.map(({ name }) => this.#follow$(name, start$))]).pipe(
      exhaustMap(() => concat(graceOver$, NEVER)),
    )
  }

  /**
   * Begins a session that lasts until the peer's next membership event, and lists its entries after `start$`. Emits whenever the lists
   * no longer need to wait for this peer.
   */
  #follow$(peer: PeerName, start$: Observable<unknown>, hasRecovered = false): Observable<unknown> {
    const { namespace } = this.context
    const previous = this.#sessions.get(peer)
    const session = new MemberSession(this.context, peer, { isCurrent: false, previous, hasRecovered })
    this.#sessions.set(peer, session)
    const setIsCurrent = (isCurrent: boolean): void => {
      session.isCurrent = isCurrent
    }
    const read$ = () => inSlices$(this.context, namespace.scan(peer), ([key, json]) => session.write(key, json))
    const addPending = (count: number) => () => this.#pendingPeers.next(this.#pendingPeers.value + count)
    const countAsPending = { subscribe: addPending(1), finalize: addPending(-1) }
    const indexed$ = start$.pipe(
      switchMap(() => namespace.isCurrent$(peer)),
      tap(setIsCurrent),
      switchMap((isCurrent) => (isCurrent ? read$() : NEVER).pipe(tap(countAsPending))),
    )
    const nextEvent$ = namespace.membership$.pipe(filter((event) => event.peer === peer))
    const live$ = merge(indexed$, this.#lag$(peer)).pipe(takeUntil(nextEvent$))
    return concat(
      live$,
      defer(() => this.#end$(session)),
    )
  }

  /** Reports a peer whose replicated state does not catch up, and then emits. */
  #lag$(peer: PeerName): Observable<unknown> {
    const { namespace } = this.context
    const message = `presence lists no new entries of ${peer}, because the copy of that peer has not caught up for ${maxLagMs / 1000} s: check the limits of this node, and that the peer accepts connections`
    return namespace.isCurrent$(peer).pipe(
      switchMap((isCurrent) => (isCurrent ? EMPTY : this.#pauseTolerantTimer$(maxLagMs))),
      tap(() => namespace.report({ kind: 'replication-lag', message, peer })),
    )
  }

  /** Begins the grace period of a session, and emits when its entries have been removed. */
  #end$(session: MemberSession): Observable<unknown> {
    session.isCurrent = false
    if (this.graceMs > 0 && session.entries.size > 0) this.#raiseFlag()
    const forget = (): void => {
      if (this.#sessions.get(session.peer) === session) this.#sessions.delete(session.peer)
    }
    return this.#grace$.pipe(
      mergeMap(() => session.removeAll$()),
      tap(forget),
    )
  }

  /**
   * Emits after a grace period or another timeout. If that expires during a pause of this process, the node catches up first, because it
   * has not yet read what its peers wrote in time, such as the new entry of a user who has moved.
   */
  #pauseTolerantTimer$(durationMs: number): Observable<unknown> {
    const { scheduler } = this.context.namespace
    return timer(durationMs, scheduler).pipe(
      timeInterval(scheduler),
      mergeMap(({ interval }) => (interval > durationMs + maxLatenessMs ? this.#caughtUp$ : atOnce$)),
    )
  }

  /** Gossips with all live peers, and emits when the lists have their entries, or after `maxLagMs`. */
  #catchUp$(): Observable<unknown> {
    const { namespace } = this.context
    const listed$ = this.#pendingPeers.pipe(
      auditTime(0, namespace.scheduler), // the count drops for an instant when a peer becomes current
      filter((count) => count === 0),
    )
    return merge(concat(introduce$(this.gossip, namespace), listed$), timer(maxLagMs, namespace.scheduler)).pipe(
      take(1),
    )
  }

  /** This reads the current value, because a scan may have seen the result of later changes already. */
  #applyUpdate(peer: PeerName, key: string): void {
    this.#sessions.get(peer)?.write(key, this.context.namespace.value(peer, key))
    this.context.topics.emit()
  }

  #raiseFlag(): void {
    try {
      this.#flags.set('', true, { ttlMs: this.graceMs })
    } catch (cause) {
      const message = `new nodes will not wait for the grace of presence: ${messageOf(cause)}`
      this.context.namespace.report({ kind: 'limit-exceeded', message })
    }
  }
}
