import {
  catchError,
  concat,
  defer,
  EMPTY,
  endWith,
  filter,
  from,
  ignoreElements,
  merge,
  type Observable,
  ReplaySubject,
  Subject,
  switchMap,
  take,
  takeUntil,
  takeWhile,
  timer,
} from 'rxjs'
import { copyJson, deepFreeze } from '../core/lib/json.js'
import { type Gossip, type Namespace, type PeerName, ValueError } from '../index.js'
import { reasonOf, show } from '../lib/show.js'
import { CatchUp } from './catch-up.js'
import { bytesOf, type Entry, entryOf, maxDepth, valueAt } from './entry.js'
import { Exchange } from './exchange.js'
import { type Holder, Holders, spaceOf } from './holders.js'
import { MapFile } from './map-file.js'
import { OwnWrites } from './own-writes.js'
import { serveReaders$ } from './readers.js'
import { Store } from './store.js'
import type { SharedMapOptions } from './types.js'

export type { Entry }

export interface ReplicaOptions extends Pick<SharedMapOptions, 'file' | 'maxMapBytes'> {
  /** Positive if `a` wins. It must be the same on all nodes. By default, and for 0, the last write wins. */
  readonly order?: (a: Entry, b: Entry) => number
}

/** A value of 1 MiB, and room for its key. */
const maxEntryBytes = 2 ** 20 + 4096
/** A stamp that is further ahead of the wall clock is reported. */
const maxAheadMs = 60_000
/** How long `close` waits for the holders. */
const closeTimeoutMs = 5000

/** This node's copy of a shared map. Every holder keeps all entries and none owns any, so nothing moves when a node ends. */
export class Replica {
  readonly space: Namespace
  /** Tells this process from others of its name. */
  readonly id: number
  readonly ownWrites: OwnWrites
  readonly file: MapFile | undefined
  readonly #closed = new ReplaySubject<void>(1)
  readonly #changes = new Subject<{ readonly entry: Entry; readonly previous: Entry | undefined }>()
  readonly #confirmations = new Subject<unknown>()
  readonly #store: Store
  readonly #holders: Holders
  readonly #exchange: Exchange
  readonly #catchUp: CatchUp
  readonly #writersAhead = new Set<number>()
  #closing: Promise<void> | undefined
  #state: 'open' | 'closed' | 'closed and reported' = 'open'

  /** Emits when the replica closes, which the end of the node also causes. All other streams complete then. */
  readonly closed$ = this.#closed.asObservable()
  /** The entries that this node takes, from any writer. */
  readonly changes$ = this.#changes.pipe(takeUntil(this.closed$))
  readonly holders$: Holders['live$']
  readonly isCurrent$: Observable<boolean>
  /** Emits now, and whenever a holder has confirmed writes, has come or has gone. */
  readonly progress$: Observable<unknown>

  constructor(
    gossip: Gossip,
    private readonly name: string,
    private readonly options: ReplicaOptions = {},
  ) {
    const { closed$ } = this
    const space = (this.space = spaceOf(gossip, name))
    const store = (this.#store = new Store(space.clock().wallMs))
    const readers$ = serveReaders$(gossip, name, store)
    const restore = (entries: readonly Entry[]): void => entries.forEach((entry) => this.#take(entry, false))
    this.id = Math.floor(space.random() * 2 ** 30)
    this.file = options.file === undefined ? undefined : new MapFile(options.file, name, space, store, restore, closed$)
    const holders = (this.#holders = new Holders(this.id, gossip, space, closed$))
    const exchange = (this.#exchange = new Exchange(gossip, name, space, store, holders, (entries, peer) =>
      this.#merge(entries, peer),
    ))
    this.ownWrites = new OwnWrites(store, (holder, entries) => exchange.push$(holder, entries), space.scheduler)
    this.#catchUp = new CatchUp(gossip, space, holders, exchange, this.file?.load$() ?? EMPTY, closed$)
    this.holders$ = holders.live$
    this.isCurrent$ = this.#catchUp.isCurrent$
    this.progress$ = merge(this.#confirmations, holders.live$).pipe(takeUntil(closed$))

    const deliveries$ = holders.each$((holder) => this.ownWrites.deliver$(holder))
    const onceCurrent$ = concat(this.isCurrent$.pipe(takeWhile((is) => !is)), merge(store.ageing$(space), readers$))
    merge(deliveries$, onceCurrent$)
      .pipe(takeUntil(closed$))
      .subscribe(() => this.#confirmations.next(0))
    const handover = gossip.delayLeave(`the shared map "${name}"`, this.#handOver$(), { isHandover: true })
    closed$.subscribe(() => handover.unsubscribe())
    let isLeaving = false
    gossip.status$.pipe(takeUntil(closed$)).subscribe(({ kind }) => {
      isLeaving ||= kind === 'draining'
      if (kind === 'stopped') this.#end(isLeaving)
    })
  }

  /** The live peers that have this map. */
  get holders(): ReadonlyMap<PeerName, Holder> {
    return this.#holders.live
  }

  /** Whether this node has all that the live holders had after its start, and after its last pause. */
  get isCurrent(): boolean {
    return this.#catchUp.isCurrent
  }

  /** For each holder that has answered: its wall clock at its last response, minus the monotonic clock of this node. */
  get clockOffsetsMs(): ReadonlyMap<PeerName, number> {
    const offsets = [...this.holders.values()].map((holder) => [holder.name, this.#exchange.clockOffsetsMs.get(holder)])
    return new Map(offsets.filter((offset): offset is [PeerName, number] => offset[1] !== undefined))
  }

  /** Also a dead entry. */
  get(key: string): Entry | undefined {
    return this.#store.get(key)
  }

  entries(): Iterable<Entry> {
    return this.#store.entries()
  }

  /** Without a value, this deletes the key. Throws a `ValueError` for a value that is no JSON, and at a limit. */
  write(key: string, content: { readonly value?: unknown; readonly expiresAt?: number | undefined }): Entry {
    const { wallMs } = this.space.clock()
    const replaced = this.get(key)
    const { value, expiresAt = Infinity } = content
    const stamp = Math.max(Math.floor(wallMs) * 1000, (replaced?.stamp ?? 0) + 1)
    const json = value === undefined ? undefined : this.orRefuse(key, () => copyJson(value, maxDepth))
    const entry = entryOf(key, stamp, this.id, json, Math.ceil(expiresAt))
    const [bytes, { maxMapBytes = 2 ** 27 }] = [bytesOf(entry), this.options]
    const grows = value !== undefined && bytes > bytesOf(replaced)
    if (bytes > maxEntryBytes)
      throw this.#overLimit(key, 'maxValueBytes', maxEntryBytes, `with its key it has ${bytes} bytes`)
    if (grows && this.#store.bytes + bytes - bytesOf(replaced) > maxMapBytes) {
      throw this.#overLimit(key, 'maxMapBytes', maxMapBytes, 'the map is full; delete keys, or raise the option')
    }
    if (this.#state !== 'open') this.#reportLateWrite(key)
    else if (this.#wins(entry)) {
      this.ownWrites.add(key)
      this.#take(entry)
    }
    return entry
  }

  /** Turns an error about a value into a `ValueError` that names the key and the map. */
  orRefuse<T>(key: string, convert: () => T): T {
    try {
      return convert()
    } catch (cause) {
      throw new ValueError(`cannot set ${show(key)} in the shared map "${this.name}": ${reasonOf(cause)}`, { cause })
    }
  }

  /** Emits when this node is current, and every live holder has its entry of the key. A better entry of a holder has replaced it by then. */
  confirm$(key: string): Observable<void> {
    const ask$ = (holder: Holder): Observable<unknown> => this.#exchange.confirm$(holder, [this.get(key) ?? []].flat())
    return this.isCurrent$.pipe(
      switchMap((isCurrent) =>
        isCurrent ? this.#holders.askAll$(ask$).pipe(ignoreElements(), endWith(undefined)) : EMPTY,
      ),
      filter(() => this.isCurrent),
      take(1),
      takeUntil(this.closed$),
    )
  }

  /** Hands the entries over as `leave` does, and closes. */
  close(): Promise<void> {
    const handOver$ = this.#handOver$().pipe(
      takeUntil(merge(this.closed$, timer(closeTimeoutMs, this.space.scheduler))),
    )
    return (this.#closing ??= new Promise((resolve) => {
      const complete = (): void => {
        if (this.#state === 'open') this.#holders.withdraw()
        this.#end(true)
        resolve(this.#exchange.messages.close())
      }
      handOver$.subscribe({ complete })
    }))
  }

  /** Completes when the holders and the file have all that this node has. */
  #handOver$(): Observable<unknown> {
    return defer(() => {
      const { ownWrites, file } = this
      const count = ownWrites.addAll()
      const isOpen = (): boolean => [...this.holders.values()].some((holder) => !ownWrites.isConfirmedBy(holder, count))
      const saved$ = file === undefined || file.isSaved ? EMPTY : from(file.save()).pipe(catchError(() => EMPTY)) // it reports its errors
      return merge(this.progress$.pipe(takeWhile(isOpen)), saved$)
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

  #wins(entry: Entry): boolean {
    const current = this.get(entry.key)
    return (
      current === undefined ||
      (this.options.order?.(entry, current) || entry.stamp - current.stamp || entry.writerId - current.writerId) > 0
    )
  }

  #take(entry: Entry, isUnsaved = true): void {
    if (!this.#wins(entry)) return
    const previous = this.get(entry.key)
    deepFreeze(entry.value ?? null)
    this.#store.put(entry)
    if (isUnsaved) this.file?.changed(entry)
    this.#changes.next({ entry, previous })
  }

  #merge(entries: readonly Entry[], peer: PeerName): Entry[] {
    const { wallMs } = this.space.clock()
    const isOld = (entry: Entry): boolean =>
      entry.stamp / 1000 <= this.#store.forgottenMs && valueAt(entry, wallMs) !== undefined
    const returning = entries.filter(
      (entry) => this.#exchange.hasCopy && isOld(entry) && this.get(entry.key) === undefined,
    )
    if (returning[0] !== undefined) {
      const [{ key }, count] = [returning[0], returning.length]
      const message = `${peer} brings ${count} old entries into the shared map "${this.name}", such as ${show(key)}; they may be deleted ones, because this node has forgotten deletions from that time`
      this.space.report({ kind: 'map-outdated', message, peer, key, count })
    }
    const ahead = entries.find(
      ({ stamp, writerId }) => stamp / 1000 > wallMs + maxAheadMs && !this.#writersAhead.has(writerId),
    )
    if (ahead !== undefined) {
      this.#writersAhead.add(ahead.writerId)
      const message =
        `${peer} brings ${show(ahead.key)} into the shared map "${this.name}" with a time ${Math.round((ahead.stamp / 1000 - wallMs) / 1000)} s in the future: ` +
        'such a write wins over later ones whose writers have not seen it; synchronize the clocks of all machines'
      this.space.report({ kind: 'clock-ahead', message, peer, key: ahead.key })
    }
    return entries.flatMap((entry) => {
      this.#take(entry)
      const current = this.get(entry.key)
      return current === undefined || (current.stamp === entry.stamp && current.writerId === entry.writerId)
        ? []
        : current
    })
  }

  #overLimit(key: string, name: 'maxValueBytes' | 'maxMapBytes', max: number, reason: string): ValueError {
    const message = `cannot set ${show(key)} in the shared map "${this.name}" with ${name} = ${max}: ${reason}`
    return new ValueError(message, { limit: { name, max } })
  }

  /** A late write does not throw: timers of the application often outlive the node, and would end the process. */
  #reportLateWrite(key: string): void {
    const message = `the shared map "${this.name}" has closed: this write of ${show(key)} and all later ones are ignored`
    if (this.#state === 'closed') this.space.report({ kind: 'stopped', message, key })
    this.#state = 'closed and reported'
  }
}
