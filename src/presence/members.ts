import {
  combineLatest,
  concat,
  defer,
  EMPTY,
  exhaustMap,
  filter,
  finalize,
  ignoreElements,
  merge,
  mergeMap,
  NEVER,
  type Observable,
  of,
  shareReplay,
  switchMap,
  take,
  takeLast,
  takeUntil,
  tap,
  timer,
} from 'rxjs'
import type { ValueCodec } from '../api/schema.js'
import { jsonEqual } from '../core/lib/json.js'
import type { Gossip, Json, Namespace, PeerName } from '../index.js'
import { messageOf, reasonOf, show } from '../lib/show.js'
import { slices$ } from '../lib/slices.js'
import type { Listed, Topics } from './topics.js'

/** A copy that cannot catch up, because this node is full or cannot reach the peer, holds back the lists of the others this long. */
const maxLagMs = 20_000

export interface PresenceContext {
  readonly keys: Namespace
  readonly topics: Topics
  readonly codec: ValueCodec
}

interface Held extends Listed {
  readonly json: Json
  /** The latest session that has found the entry. */
  member: Session
}

/** Turns the keys of a live member into entries of the topics, from one of its membership events to the next. */
export class Session {
  #hasReportedInvalidEntry = false

  /**
   * @param isCurrent Whether new entries may join. Listed ones change and leave at any time.
   * @param entries By key, with those of earlier sessions that are in their grace.
   */
  constructor(
    private readonly context: PresenceContext,
    readonly peer: PeerName,
    public isCurrent: boolean,
    readonly entries = new Map<string, Held>(),
  ) {}

  /** A key has a new value, or none. The caller then lets the topics emit. */
  write(key: string, json: Json | undefined): void {
    const { topics, codec } = this.context
    const before = this.entries.get(key)
    if (before === undefined && !this.isCurrent) return
    if (before !== undefined && this.isCurrent) before.member = this
    if (json !== undefined) {
      if (before !== undefined && jsonEqual(before.json, json)) return
      try {
        const entry = { key, meta: codec.decode(json), member: before?.member ?? this, json }
        topics.put(entry)
        return void this.entries.set(key, entry)
      } catch (cause) {
        if (!this.#hasReportedInvalidEntry) this.#reportInvalid(key, cause)
      }
    }
    this.entries.delete(key)
    if (before !== undefined) topics.remove(before)
  }

  #reportInvalid(key: string, cause: unknown): void {
    this.#hasReportedInvalidEntry = true
    const { keys } = this.context
    const message =
      `${this.peer} tracks the invalid presence entry ${show(key)} (${reasonOf(cause)}): this node hides all such entries; ` +
      'use compatible schemas on all nodes'
    // Not at once: a subscriber of the diagnostic would see the topics in the middle of a change.
    keys.scheduler.schedule(() => keys.report({ kind: 'value-refused', message, peer: this.peer }))
  }
}

/** Makes one change for each item, in slices. `list$` waits for the last one. Emits at the end. */
export const inSlices$ = <T>(
  { topics, keys }: PresenceContext,
  items: Iterable<T>,
  change: (item: T) => unknown,
): Observable<unknown> => {
  const next = (slice: readonly T[]): void => {
    for (const item of slice) change(item)
    topics.emit()
  }
  return slices$(items, keys.scheduler).pipe(
    tap({ subscribe: () => topics.holdLists(), next }),
    takeLast(1),
    finalize(() => topics.releaseLists()),
  )
}

/**
 * Lists the entries of each peer from the moment at which its copy is current until `graceMs` after it has gone.
 *
 * Emits once, when the lists are complete. A new node cannot get the entries of a peer that went before it joined. So each node that
 * still lists such entries publishes a flag, and the new node waits for these flags to expire.
 */
export const followPeers$ = (gossip: Gossip, context: PresenceContext, graceMs: number): Observable<unknown> => {
  const { keys, topics } = context
  const flags = gossip.namespace('presence:grace')
  const sessions = new Map<PeerName, Session>()
  const grace$ = graceMs === 0 ? of(0) : timer(graceMs, keys.scheduler)
  const raiseFlag = (): void => {
    try {
      flags.set('', true, { ttlMs: graceMs })
    } catch (cause) {
      keys.report({ kind: 'sink', message: `new nodes will not wait for the grace of presence: ${messageOf(cause)}` })
    }
  }

  /** Follows a peer until its next membership event, and lists it after `start$`. Emits whenever the lists need not wait for it. */
  const follow$ = (peer: PeerName, start$: Observable<unknown> = of(0)): Observable<unknown> => {
    const session = new Session(context, peer, false, sessions.get(peer)?.entries)
    sessions.set(peer, session)
    const read$ = () => inSlices$(context, keys.scan(peer), ([key, json]) => session.write(key, json))
    const listed$ = start$.pipe(
      switchMap(() => keys.isCurrent$(peer)),
      tap((isCurrent) => (session.isCurrent = isCurrent)),
      switchMap((isCurrent) => (isCurrent ? read$() : EMPTY)),
    )
    const message = `presence lists no new entries of ${peer}, because the copy of that peer has not caught up for ${maxLagMs / 1000} s: check the limits of this node, and that the peer accepts connections`
    const lagging$ = keys.isCurrent$(peer).pipe(
      switchMap((isCurrent) => (isCurrent ? EMPTY : timer(maxLagMs, keys.scheduler))),
      tap(() => keys.report({ kind: 'replication-lag', message, peer })),
    )
    const nextEvent$ = keys.membership$.pipe(filter((event) => event.peer === peer))
    const removeUnlessFound = ({ key, member }: Held) => member === session && session.write(key, undefined)
    const gone$ = defer(() => {
      session.isCurrent = false
      if (graceMs > 0 && session.entries.size > 0) raiseFlag()
      return grace$.pipe(
        mergeMap(() => inSlices$(context, session.entries.values(), removeUnlessFound)),
        tap(() => sessions.get(peer) === session && sessions.delete(peer)),
      )
    })
    return concat(merge(listed$, lagging$).pipe(takeUntil(nextEvent$)), gone$)
  }

  // This reads the current value, because a scan may have seen the result of later changes already.
  const updates$ = keys.updates$.pipe(
    tap(({ peer, key }) => {
      sessions.get(peer)?.write(key, keys.value(peer, key))
      topics.emit()
    }),
  )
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
