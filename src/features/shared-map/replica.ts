import {
  concat,
  defer,
  EMPTY,
  exhaustMap,
  filter,
  firstValueFrom,
  identity,
  interval,
  map,
  merge,
  type Observable,
  ReplaySubject,
  startWith,
  switchMap,
  take,
  takeUntil,
  takeWhile,
  throwError,
  throwIfEmpty,
  timer,
  toArray,
} from 'rxjs'
import { hostFor, isLoneLocalNode } from '../../gossip/for-features.js'
import { delayReadyIfStarting } from '../common/readiness.js'
import {
  type ConfigError,
  type Gossip,
  type Json,
  LifecycleError,
  type Namespace,
  ValueError,
} from '../../gossip/index.js'
import { show } from '../../lib/show.js'
import type { StoreClient } from '../storage/for-features.js'
import { CatchUp } from './replication/catch-up.js'
import { type MapContext, mapNamespaceOf } from './context.js'
import { type DurableStorage, handoverSaveMs } from './persistence/durable-storage.js'
import { bytesOf, deletionOf, type MapEntry } from './table/entries.js'
import { horizonAt } from './table/entry-sums.js'
import { EntryExchange } from './replication/entry-exchange.js'
import { type RemoteReplica, MapReplicaSet } from './replication/replica-set.js'
import { MapFile } from './persistence/map-file.js'
import { OwnWrites } from './replication/own-writes.js'
import { Pauses } from './replication/pauses.js'
import { serveReaders$ } from './readers.js'
import { type EntryOrder, EntryTable, type MapEntryChange } from './table/entry-table.js'
import { StoreGuard } from './persistence/store-guard.js'
import { StoreSync } from './persistence/store-sync.js'
import type { SharedMapOptions } from './types.js'

/** A value of 1 MiB, and room for its key. */
const maxEntryBytes = 2 ** 20 + 4096
const defaultMaxMapBytes = 2 ** 27
/** How long `close` waits for the replicas. */
const closeTimeoutMs = 5000

interface MapReplicaOptions extends Pick<SharedMapOptions, 'file' | 'maxMapBytes'> {
  /** Which of two entries of a key wins. By default it is the last write. */
  readonly order?: EntryOrder
  /** The replica exchanges entries only with peers that use the same store, or none. See `StoreGuard`. */
  readonly storeClient?: StoreClient | undefined
  /** Whether the replica also keeps its entries in that store. Jobs write rows of their own instead. */
  readonly syncsWithStore?: boolean
}

/**
 * This node's replica of a shared map. Replication is leaderless: every replica has all entries and accepts writes.
 *
 * `EntryTable` holds the entries, `MapReplicaSet` tracks the other replicas, and `EntryExchange` talks to them. `OwnWrites` pushes the writes
 * of this node, `CatchUp` pulls what this node has missed, and `DurableStorage` saves the entries. `Values` and the records of jobs
 * build on this class. The creator calls `storeGuard.start()` when it is prepared for the entries of the store.
 */
export class MapReplica implements MapContext {
  readonly namespace: Namespace
  readonly id: number
  readonly table: EntryTable
  readonly storeGuard: StoreGuard
  readonly storeSync: StoreSync | undefined
  readonly storage: DurableStorage | undefined
  readonly replicaSet: MapReplicaSet
  readonly ownWrites: OwnWrites
  readonly isCurrent$: Observable<boolean>
  /** Emits once, when the replica is current. If it closes before, the stream errors with `refusal`, or completes without one. */
  readonly ready$: Observable<unknown>
  /** Set if the replica has closed because its store belongs to another cluster, or differs from that of its peers. */
  refusal: ConfigError | undefined
  /** Emits each entry that the table accepts, from any writer. */
  readonly changes$: Observable<MapEntryChange>
  readonly #closed = new ReplaySubject<void>(1)
  /** Emits when the replica closes or the node stops. All other streams complete then, but this one never does. */
  readonly closed$ = this.#closed.asObservable()
  readonly #exchange: EntryExchange
  readonly #catchUp: CatchUp
  /** The result of `close`. The replica stays open during the handover. */
  #closing: Promise<void> | undefined
  #isClosed = false
  #hasReportedLateWrite = false

  constructor(
    readonly gossip: Gossip,
    readonly name: string,
    private readonly options: MapReplicaOptions,
  ) {
    this.namespace = mapNamespaceOf(gossip, name)
    this.table = new EntryTable(options.order)
    this.changes$ = this.table.changes$.pipe(takeUntil(this.closed$))
    const readers$ = serveReaders$(this)
    this.id = Math.floor(this.namespace.random() * 2 ** 30)
    const { file, storeClient, syncsWithStore = false } = options
    this.storeGuard = new StoreGuard(this, storeClient)
    this.storeSync = storeClient !== undefined && syncsWithStore ? new StoreSync(this, storeClient) : undefined
    this.storage = file === undefined ? this.storeSync : new MapFile(file, this)
    this.replicaSet = new MapReplicaSet(this)
    const pauses = new Pauses(this)
    this.#exchange = new EntryExchange(this, this.replicaSet, pauses)
    this.ownWrites = new OwnWrites(this, this.replicaSet, this.#exchange)
    const loaded$ = this.storage?.load$() ?? this.storeGuard.checked$
    this.#catchUp = new CatchUp(this, this.replicaSet, this.#exchange, pauses, loaded$)
    this.isCurrent$ = this.#catchUp.isCurrent$
    const refusal$ = defer(() => (this.refusal === undefined ? EMPTY : throwError(() => this.refusal)))
    this.ready$ = concat(this.isCurrent$.pipe(filter(Boolean)), refusal$).pipe(take(1))

    const untilCurrent$ = this.isCurrent$.pipe(takeWhile((isCurrent) => !isCurrent))
    const maintenance$ = merge(this.table.garbageCollection$(hostFor(this.gossip).ticks$, this.namespace), readers$)
    concat(untilCurrent$, maintenance$).pipe(takeUntil(this.closed$)).subscribe()
    this.#endWithNode()
    this.#endAtRefusal()
  }

  /** Whether this node has caught up with all live replicas since its start and its last pause. See `CatchUp`. */
  isCurrent(): boolean {
    return this.#catchUp.isCurrent()
  }

  /**
   * Makes a starting node wait for this replica. A replica that became ready during an outage of its store can still be refused. The
   * node then drains, because a ready node would keep getting requests that it cannot serve.
   */
  gateReadiness(subject: string): void {
    const { gossip, storeGuard } = this
    delayReadyIfStarting(gossip, subject, this.ready$)
    storeGuard.refused$.pipe(filter(() => !storeGuard.isJoining)).subscribe(() => void gossip.drain())
  }

  /**
   * Writes a value and freezes it. Does nothing if the `order` prefers the present entry. Throws a `ValueError` at a limit.
   *
   * @param expiresAt In Unix ms, or `Infinity`.
   * @param nowMs The time on the clock by which `expiresAt` counts, if that is not the wall clock of this node.
   */
  write(key: string, value: Json, expiresAt: number, nowMs?: number): void {
    const aheadMs = nowMs === undefined ? 0 : this.namespace.clock().wallMs - nowMs
    const expiry = expiresAt !== Infinity && {
      expiresAt: Math.ceil(expiresAt),
      visibleUntil: Math.ceil(expiresAt + aheadMs),
    }
    this.#applyOwnWrite({ key, stamp: this.#nextStamp(key), writerId: this.id, value, ...expiry })
  }

  delete(key: string): void {
    this.#applyOwnWrite(deletionOf(key, this.#nextStamp(key), this.id))
  }

  /**
   * Writes the entry of a key to all live replicas, and adopts any newer entry from their responses. Emits when all have answered
   * while this node was current.
   */
  confirm$(key: string): Observable<unknown> {
    const ask$ = (replica: RemoteReplica): Observable<unknown> => {
      const entry = this.table.get(key)
      return this.#exchange.confirm$(replica, entry === undefined ? [] : [entry])
    }
    return this.isCurrent$.pipe(
      switchMap((isCurrent) => (isCurrent ? this.replicaSet.askAll$(ask$).pipe(toArray()) : EMPTY)),
      filter(() => this.isCurrent()),
      take(1),
      takeUntil(this.closed$),
    )
  }

  /** Asks each replica for its time if the first catch-up has not brought it, and again whenever `refresh$` emits. */
  askClocks$(refresh$: Observable<unknown>): Observable<unknown> {
    const ask$ = (replica: RemoteReplica): Observable<unknown> =>
      refresh$.pipe(
        replica.clockOffsetMs === undefined ? startWith(undefined) : identity,
        exhaustMap(() => this.#exchange.confirm$(replica, [])),
      )
    return this.isCurrent$.pipe(
      filter(Boolean),
      take(1),
      switchMap(() => this.replicaSet.each$(ask$)),
      takeUntil(this.closed$),
    )
  }

  /** The first value of a stream. Rejects if the map closes before. */
  firstOf<T>(source$: Observable<T>): Promise<T> {
    const closed = () =>
      this.refusal ?? this.gossip.statusDetails.reason ?? new LifecycleError(`the shared map "${this.name}" has closed`)
    // eslint-disable-next-line rxjs-x/no-ignored-default-value -- an empty stream has become an error
    return firstValueFrom(source$.pipe(takeUntil(this.closed$), throwIfEmpty(closed)))
  }

  /** Hands the entries over as `leave` does, and closes. */
  close(): Promise<void> {
    const limit$ = merge(this.closed$, timer(closeTimeoutMs, this.namespace.scheduler))
    this.#closing ??= new Promise((resolve) => {
      const complete = (): void => {
        if (!this.#isClosed) this.replicaSet.deregister()
        this.#end({ isGraceful: true })
        resolve(this.#exchange.close())
      }
      this.#handOver$().pipe(takeUntil(limit$)).subscribe({ complete })
    })
    return this.#closing
  }

  #nextStamp(key: string): number {
    return Math.max(Math.floor(this.namespace.clock().wallMs) * 1000, (this.table.get(key)?.stamp ?? 0) + 1)
  }

  #applyOwnWrite(entry: MapEntry): void {
    const replaced = this.table.get(entry.key)
    this.#checkLimits(entry, replaced)
    if (this.#isClosed) return this.#reportLateWrite(entry.key)
    if (replaced !== undefined && !this.table.wins(entry, replaced)) return
    this.ownWrites.add(entry.key)
    this.table.put(entry)
  }

  /** Entries behind the horizon take no room. A full map still takes deletions, and values that are no larger than those that they replace. */
  #checkLimits(entry: MapEntry, replaced: MapEntry | undefined): void {
    const { maxMapBytes = defaultMaxMapBytes } = this.options
    const refuse = (limit: NonNullable<ValueError['limit']>, reason: string): never => {
      const message = `cannot set ${show(entry.key)} in the shared map "${this.name}" with ${limit.name} = ${limit.max}: ${reason}`
      throw new ValueError(message, { limit })
    }
    const bytes = bytesOf(entry)
    if (bytes > maxEntryBytes)
      refuse({ name: 'maxValueBytes', max: maxEntryBytes }, `with its key it has ${bytes} bytes`)
    const { sums } = this.table
    if (entry.value === undefined || sums.allBytes + bytes <= maxMapBytes) return
    const horizonMs = horizonAt(this.namespace.clock().wallMs)
    const growth = bytes - ((replaced?.expiresAt ?? Infinity) > horizonMs ? bytesOf(replaced) : 0)
    if (growth > 0 && sums.bytesAfter(horizonMs) + growth > maxMapBytes)
      refuse({ name: 'maxMapBytes', max: maxMapBytes }, 'the map is full; delete keys, or raise the option')
  }

  /** A late write does not throw: timers of the application often outlive the node, and would end the process. */
  #reportLateWrite(key: string): void {
    if (this.#hasReportedLateWrite) return
    this.#hasReportedLateWrite = true
    const message = `the shared map "${this.name}" has closed: this write of ${show(key)} and all later ones are ignored`
    this.namespace.report({ kind: 'stopped', message, key })
  }

  /** Makes `leave` wait for the handover, and closes when the node stops. */
  #endWithNode(): void {
    const handover = this.gossip.delayLeave(`the shared map "${this.name}"`, this.#handOver$(), { isHandover: true })
    this.closed$.subscribe(() => handover.unsubscribe())
    let hasDrained = false
    this.gossip.status$.pipe(takeUntil(this.closed$)).subscribe((status) => {
      if (status === 'draining') hasDrained = true
      if (status === 'stopped') this.#end({ isGraceful: hasDrained })
    })
  }

  /** A refused replica hands nothing over, because its entries belong to another store. */
  #endAtRefusal(): void {
    const { storeGuard } = this
    this.isCurrent$.pipe(filter(Boolean), take(1)).subscribe(() => {
      storeGuard.isJoining = false
    })
    storeGuard.refused$.pipe(takeUntil(this.closed$)).subscribe((refusal) => {
      this.refusal = refusal
      this.replicaSet.deregister()
      this.#end({ isGraceful: false })
      void this.#exchange.close()
    })
  }

  /** Completes when the other replicas and durable storage have all entries of this node. */
  #handOver$(): Observable<unknown> {
    return defer(() => {
      const { ownWrites, storage, namespace } = this
      const lastWrite = ownWrites.addWholeTable()
      const acked$ = ownWrites.progress$.pipe(
        map(() => ownWrites.lacking(lastWrite)),
        takeWhile((lacking) => lacking.length > 0),
      )
      const giveUp$ = interval(handoverSaveMs, namespace.scheduler).pipe(filter(() => this.#hasSuccessor))
      const saved$ = storage?.isSaved === false ? storage.saveAll$().pipe(takeUntil(giveUp$)) : EMPTY
      return merge(acked$, saved$)
    })
  }

  /** Whether another replica will keep running. */
  get #hasSuccessor(): boolean {
    const { peers } = this.gossip
    return [...this.replicaSet.live.keys()].some((name) => peers.get(name)?.isDraining !== true)
  }

  /** Only a graceful shutdown promises a handover, so a plain `stop` does not report the writes that may be lost. */
  #end({ isGraceful }: { readonly isGraceful: boolean }): void {
    if (this.#isClosed) return
    this.#isClosed = true
    const hasLastCopy = this.ownWrites.isUnacked || (this.storeSync !== undefined && this.replicaSet.live.size === 0)
    // Jobs with a store have no `storage`: they save each record before they write it here.
    const isSaved = this.storage?.isSaved ?? this.options.storeClient !== undefined
    if (isGraceful && hasLastCopy && !isSaved) {
      const message = `this node ends with writes to the shared map "${this.name}" that no peer, file or store is known to hold, so they may be lost`
      const isExpected = this.storage === undefined && isLoneLocalNode(this.gossip)
      this.namespace.report({ kind: isExpected ? 'memory-only' : 'not-handed-over', message })
    }
    this.#closed.next()
  }
}
