import {
  BehaviorSubject,
  catchError,
  concat,
  defer,
  delayWhen,
  distinctUntilChanged,
  EMPTY,
  endWith,
  exhaustMap,
  filter,
  firstValueFrom,
  from,
  ignoreElements,
  interval,
  map,
  merge,
  mergeMap,
  type Observable,
  ReplaySubject,
  startWith,
  Subject,
  switchMap,
  take,
  takeUntil,
  takeWhile,
  tap,
  throwIfEmpty,
  timer,
  toArray,
} from 'rxjs'
import { written$ } from '../api/own-values.js'
import { exhaustMapBy, filterMap } from '../core/lib/operators.js'
import { type Gossip, type Json, LifecycleError, type Namespace, type PeerName, ValueError } from '../index.js'
import { show } from '../lib/show.js'
import { Exchange, serveReaders$ } from './exchange.js'
import { type Holder, Holders, idKey, type MapContext, spaceOf } from './holders.js'
import { MapFile } from './map-file.js'
import { OwnWrites } from './own-writes.js'
import { bytesOf, entryOf, type Order, Store } from './store.js'
import type { SharedMapOptions } from './types.js'

/** A value of 1 MiB, and room for its key. */
const maxEntryBytes = 2 ** 20 + 4096
/** How long `close` waits for the holders. */
const closeTimeoutMs = 5000
const tickMs = 1000
/** A longer time between two ticks is a pause. Peers report a node as failed only after a longer one. */
const pauseMs = 2500
const parallelExchanges = 4

/** This node's copy of a shared map. Every holder keeps all entries and none owns any, so nothing moves when a node ends. */
export class Replica implements MapContext {
  readonly space: Namespace
  readonly id: number
  readonly store: Store
  readonly file: MapFile | undefined
  readonly holders: Holders
  readonly ownWrites: OwnWrites
  /** Whether this node has all that the live holders had after its start, and after its last pause. */
  readonly isCurrent: () => boolean
  readonly isCurrent$: Observable<boolean>
  /** The entries that this node takes, from any writer. */
  readonly changes$: Store['changes$']
  readonly #closed = new ReplaySubject<void>(1)
  /** Emits when the replica closes, which the end of the node also causes. All other streams complete then. */
  readonly closed$ = this.#closed.asObservable()
  readonly #exchange: Exchange
  #closing: Promise<void> | undefined
  #state: 'open' | 'closed' | 'closed and reported' = 'open'

  constructor(
    readonly gossip: Gossip,
    readonly name: string,
    private readonly options: Pick<SharedMapOptions, 'file' | 'maxMapBytes'> & { readonly order?: Order },
  ) {
    const { closed$ } = this
    this.space = spaceOf(gossip, name)
    this.store = new Store(this.space.clock().wallMs, options.order)
    this.changes$ = this.store.changes$.pipe(takeUntil(closed$))
    const readers$ = serveReaders$(this)
    this.id = Math.floor(this.space.random() * 2 ** 30)
    this.file = options.file === undefined ? undefined : new MapFile(options.file, this)
    this.holders = new Holders(this)
    this.#exchange = new Exchange(this, this.holders)
    this.ownWrites = new OwnWrites(this, this.holders, this.#exchange)
    const { isCurrent, isCurrent$ } = keepCurrent(this, this.holders, this.#exchange, this.file?.load$() ?? EMPTY)
    this.isCurrent = isCurrent
    this.isCurrent$ = isCurrent$

    const onceCurrent$ = concat(
      isCurrent$.pipe(takeWhile((is) => !is)),
      merge(this.store.ageing$(this.space), readers$),
    )
    onceCurrent$.pipe(takeUntil(closed$)).subscribe()
    const handover = gossip.delayLeave(`the shared map "${name}"`, this.#handOver$(), { isHandover: true })
    closed$.subscribe(() => handover.unsubscribe())
    let isLeaving = false
    gossip.status$.pipe(takeUntil(closed$)).subscribe(({ kind }) => {
      isLeaving ||= kind === 'draining'
      if (kind === 'stopped') this.#end(isLeaving)
    })
  }

  /** Without a value, this deletes the key. It freezes the value. Throws a `ValueError` at a limit. */
  write(key: string, value?: Json, expiresAt = Infinity): void {
    const { store, space, name } = this
    const { maxMapBytes = 2 ** 27 } = this.options
    const replaced = store.get(key)
    const stamp = Math.max(Math.floor(space.clock().wallMs) * 1000, (replaced?.stamp ?? 0) + 1)
    const entry = entryOf(key, stamp, this.id, value, Math.ceil(expiresAt))
    const refuse = (limit: NonNullable<ValueError['limit']>, reason: string): never => {
      const message = `cannot set ${show(key)} in the shared map "${name}" with ${limit.name} = ${limit.max}: ${reason}`
      throw new ValueError(message, { limit })
    }
    const bytes = bytesOf(entry)
    const growth = value === undefined ? 0 : bytes - bytesOf(replaced)
    if (bytes > maxEntryBytes)
      refuse({ name: 'maxValueBytes', max: maxEntryBytes }, `with its key it has ${bytes} bytes`)
    if (growth > 0 && store.bytes + growth > maxMapBytes)
      refuse({ name: 'maxMapBytes', max: maxMapBytes }, 'the map is full; delete keys, or raise the option')
    if (this.#state !== 'open') return this.#reportLateWrite(key)
    if (replaced !== undefined && !store.wins(entry, replaced)) return
    this.ownWrites.add(key)
    store.put(entry)
  }

  /** Emits when this node is current, and every live holder has its entry of the key. A better entry of a holder has replaced it by then. */
  confirm$(key: string): Observable<unknown> {
    const ask$ = (holder: Holder) => this.#exchange.confirm$(holder, [this.store.get(key) ?? []].flat())
    return this.isCurrent$.pipe(
      switchMap((isCurrent) => (isCurrent ? this.holders.askAll$(ask$).pipe(toArray()) : EMPTY)),
      filter(() => this.isCurrent()),
      take(1),
      takeUntil(this.closed$),
    )
  }

  /** Rejects when the map closes. */
  firstOf<T>(source$: Observable<T>): Promise<T> {
    const closed = () => this.gossip.status.reason ?? new LifecycleError(`the shared map "${this.name}" has closed`)
    // eslint-disable-next-line rxjs-x/no-ignored-default-value -- `throwIfEmpty` handles the empty stream
    return firstValueFrom(source$.pipe(takeUntil(this.closed$), throwIfEmpty(closed)))
  }

  /** Hands the entries over as `leave` does, and closes. */
  close(): Promise<void> {
    const limit$ = merge(this.closed$, timer(closeTimeoutMs, this.space.scheduler))
    return (this.#closing ??= new Promise((resolve) => {
      const complete = (): void => {
        if (this.#state === 'open') this.space.delete(idKey)
        this.#end(true)
        resolve(this.#exchange.messages.close())
      }
      this.#handOver$().pipe(takeUntil(limit$)).subscribe({ complete })
    }))
  }

  /** Completes when the holders and the file have all that this node has. */
  #handOver$(): Observable<unknown> {
    return defer(() => {
      const { ownWrites, file } = this
      const count = ownWrites.addAll()
      const isOpen = (): boolean => ownWrites.lacking(count).length > 0
      return merge(ownWrites.progress$.pipe(takeWhile(isOpen)), file?.isSaved === false ? file.trySave() : EMPTY)
    })
  }

  #end(isOrderly: boolean): void {
    if (this.#state !== 'open') return
    this.#state = 'closed'
    if (isOrderly && this.ownWrites.isUnconfirmed && this.file?.isSaved !== true) {
      const message = `this node ends with writes to the shared map "${this.name}" that no peer has confirmed and no file holds, so they may be lost`
      this.space.report({ kind: 'map-unconfirmed', message })
    }
    this.#closed.next()
  }

  /** A late write does not throw: timers of the application often outlive the node, and would end the process. */
  #reportLateWrite(key: string): void {
    const message = `the shared map "${this.name}" has closed: this write of ${show(key)} and all later ones are ignored`
    if (this.#state === 'closed') this.space.report({ kind: 'stopped', message, key })
    this.#state = 'closed and reported'
  }
}

/**
 * Decides when this node compares its copy with other holders. It is current when every live holder has answered since the start, since
 * the last pause, and since that holder has recovered. Then it compares with its partners, to get what a writer could not deliver.
 *
 * @param loaded$ Completes when the store has the entries of the file.
 */
const keepCurrent = (context: MapContext, holders: Holders, exchange: Exchange, loaded$: Observable<unknown>) => {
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
      const alive = [...gossip.peers.values()].filter(({ status }) => status === 'alive')
      const others = alive.map(({ name }) => name).filter((name) => !met.has(name))
      for (const name of others) met.add(name)
      const meet$ = (name: PeerName) => (holders.live.has(name) ? EMPTY : space.exchange$(name))
      return others.length === 0 ? EMPTY : concat(from(others).pipe(mergeMap(meet$, parallelExchanges)), meetAll$(met))
    })

  /** If no holder has a full copy, the map is new, or its holders were replaced during a pause. Then this node searches for others. */
  const catchUp$ = (answered: Set<Holder>): Observable<boolean> => {
    const compareAll$ = holders.askAll$((holder) => exchange.compare$(holder, true), answered)
    return compareAll$.pipe(
      toArray(),
      delayWhen(() => holders.publish$()),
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
    exhaustMap(() => holders.publish$()),
  )
  const running$ = defer(() => {
    lastTick = space.clock()
    return merge(catchUps$, comparisons$)
  })
  const answering$ = written$(space, () => exchange.answerComparisons())
  const work$ = merge(alone$, concat(loaded$, space.membersKnown$, answering$, running$))
  work$.pipe(takeUntil(closed$)).subscribe()
  return { isCurrent, isCurrent$: hasCaughtUp.pipe(map(isCurrent), distinctUntilChanged(), takeUntil(closed$)) }
}
