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
  type SchedulerLike,
  shareReplay,
  switchMap,
  take,
  takeUntil,
  tap,
  timeInterval,
  timer,
} from 'rxjs'
import type { Gossip, Namespace, PeerName } from '../index.js'
import { messageOf } from '../lib/show.js'
import { inSlices$, type PresenceContext, MemberSession } from './session.js'

/** How long the lists wait for a peer whose state cannot be replicated, because this node is at a limit or cannot reach the peer. */
const maxLagMs = 20_000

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

  constructor(
    private readonly gossip: Gossip,
    private readonly context: PresenceContext,
    private readonly graceMs: number,
  ) {
    this.#flags = gossip.namespace('presence:grace')
    this.#grace$ = graceMs === 0 ? atOnce$ : pauseTolerantTimer$(graceMs, context.keys.scheduler)
  }

  /** Follows the present peers and all later ones. Emits once, when the lists are complete. Subscribe at once. */
  followAll$(): Observable<unknown> {
    const { keys } = this.context
    const updates$ = keys.updates$.pipe(tap(({ peer, key }) => this.#applyUpdate(peer, key)))
    const newcomers$ = keys.membership$.pipe(
      filter(({ kind }) => kind === 'joined' || kind === 'recovered' || kind === 'restarted'),
      mergeMap(({ peer }) => this.#follow$(peer, atOnce$)),
    )
    const present$ = this.#followPresent$()
    return merge(merge(updates$, newcomers$).pipe(ignoreElements()), present$)
  }

  #followPresent$(): Observable<unknown> {
    const { keys } = this.context
    const alive = [...this.gossip.peers.values()].filter(({ status }) => status === 'alive')
    // The first peers are listed together. Otherwise the old entry of a user who has moved could come and go before the new one.
    const allCurrent$ = combineLatest(alive.map(({ name }) => keys.isCurrent$(name).pipe(filter(Boolean))))
    const start$ = merge(allCurrent$, this.#grace$, pauseTolerantTimer$(maxLagMs, keys.scheduler)).pipe(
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
  #follow$(peer: PeerName, start$: Observable<unknown>): Observable<unknown> {
    const { keys } = this.context
    const session = new MemberSession(this.context, peer, { isCurrent: false, previous: this.#sessions.get(peer) })
    this.#sessions.set(peer, session)
    const setIsCurrent = (isCurrent: boolean): void => {
      session.isCurrent = isCurrent
    }
    const read$ = () => inSlices$(this.context, keys.scan(peer), ([key, json]) => session.write(key, json))
    const indexed$ = start$.pipe(
      switchMap(() => keys.isCurrent$(peer)),
      tap(setIsCurrent),
      switchMap((isCurrent) => (isCurrent ? read$() : EMPTY)),
    )
    const nextEvent$ = keys.membership$.pipe(filter((event) => event.peer === peer))
    const live$ = merge(indexed$, this.#lag$(peer)).pipe(takeUntil(nextEvent$))
    return concat(
      live$,
      defer(() => this.#end$(session)),
    )
  }

  /** Reports a peer whose replicated state does not catch up, and then emits. */
  #lag$(peer: PeerName): Observable<unknown> {
    const { keys } = this.context
    const message = `presence lists no new entries of ${peer}, because the copy of that peer has not caught up for ${maxLagMs / 1000} s: check the limits of this node, and that the peer accepts connections`
    return keys.isCurrent$(peer).pipe(
      switchMap((isCurrent) => (isCurrent ? EMPTY : pauseTolerantTimer$(maxLagMs, keys.scheduler))),
      tap(() => keys.report({ kind: 'replication-lag', message, peer })),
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

  /** This reads the current value, because a scan may have seen the result of later changes already. */
  #applyUpdate(peer: PeerName, key: string): void {
    this.#sessions.get(peer)?.write(key, this.context.keys.value(peer, key))
    this.context.topics.emit()
  }

  #raiseFlag(): void {
    try {
      this.#flags.set('', true, { ttlMs: this.graceMs })
    } catch (cause) {
      const message = `new nodes will not wait for the grace of presence: ${messageOf(cause)}`
      this.context.keys.report({ kind: 'limit-exceeded', message })
    }
  }
}

/** A timer that fires later than this has expired during a pause of the process. */
const maxLatenessMs = 250
const maxExtensionMs = 3000

/**
 * Emits after a grace period or another timeout. If that expires during a pause of this process, it is extended once, because the node
 * has not yet read what its peers wrote in time, such as the new entry of a user who has moved.
 */
const pauseTolerantTimer$ = (durationMs: number, scheduler: SchedulerLike): Observable<unknown> =>
  timer(durationMs, scheduler).pipe(
    timeInterval(scheduler),
    mergeMap(({ interval }) =>
      interval > durationMs + maxLatenessMs ? timer(Math.min(durationMs, maxExtensionMs), scheduler) : of('expired'),
    ),
  )
