import {
  auditTime,
  concat,
  EMPTY,
  exhaustMap,
  expand,
  merge,
  type Observable,
  share,
  startWith,
  Subject,
  takeUntil,
  tap,
} from 'rxjs'
import { takeSlice } from '../table/entries.js'
import type { EntryExchange } from './entry-exchange.js'
import { Renewals } from './renewals.js'
import type { RemoteReplica, MapReplicaSet } from './replica-set.js'
import type { MapStoreContext } from '../persistence/store-sync.js'

/** How many recent writes the log retains. It can grow to twice this length before it's trimmed. */
const logLength = 10_000

/**
 * Replicates our own writes, which are numbered from 1. Each replica is sent its unacknowledged writes one slice at a
 * time, at its own pace. If the log doesn't go back far enough, we ask the replica to compare and pull instead.
 */
export class OwnWrites {
  /** The sequence number of the last write. */
  count = 0
  /** True until at least one replica acknowledges the last `add`. */
  isUnacked = false
  /** Emits on subscription, after each acknowledgment and whenever the replica set changes. */
  readonly progress$: Observable<unknown>
  /** The keys of recent writes, ending with write number `count`. */
  #log: string[] = []
  /** The sequence number of the last `add`. Unlike `count`, it isn't affected by `addWholeTable`. */
  #lastAdded = 0
  /** The sequence number up to which each replica has acknowledged all writes. A new replica has no entry yet. */
  readonly #acked = new WeakMap<RemoteReplica, number>()
  /** The replicas whose latest request was a `fetch`, or a push that left writes unsent. */
  readonly #backlogged = new WeakSet<RemoteReplica>()
  readonly #added = new Subject<void>()
  readonly #renewals: Renewals

  constructor(
    private readonly context: MapStoreContext,
    private readonly replicaSet: MapReplicaSet,
    private readonly exchange: EntryExchange,
  ) {
    // Batch writes made in the same event loop turn.
    const due$ = this.#added.pipe(auditTime(0, context.namespace.scheduler), share(), startWith('now'))
    const sendAll$ = (replica: RemoteReplica) => this.#sendNext$(replica).pipe(expand(() => this.#sendNext$(replica)))
    const sends$ = replicaSet.each$((replica) => due$.pipe(exhaustMap(() => sendAll$(replica))))
    const acks$ = concat(context.storeGuard.checked$, sends$).pipe(takeUntil(context.closed$), share())
    acks$.subscribe()
    this.progress$ = merge(acks$, replicaSet.changed$)
    this.#renewals = new Renewals(context, replicaSet, exchange, this)
    concat(context.storeGuard.checked$, this.#renewals.send$()).pipe(takeUntil(context.closed$)).subscribe()
  }

  /** Returns the sequence number up to which a replica has acknowledged all writes. */
  ackedBy(replica: RemoteReplica): number {
    return this.#acked.get(replica) ?? 0
  }

  hasBacklog(replica: RemoteReplica): boolean {
    return this.#backlogged.has(replica)
  }

  /** Returns the live replicas that haven't acknowledged the given write. */
  lacking(write: number): RemoteReplica[] {
    return [...this.replicaSet.live.values()].filter((replica) => this.ackedBy(replica) < write)
  }

  /**
   * Logs a write. Only the key is logged, so replicas get whichever entry is current at send time.
   *
   * @param dueMs If the write replaces a value with a TTL, that value's deadline on the steady clock.
   */
  add(key: string, dueMs?: number): void {
    this.#log.push(key)
    if (this.#log.length > 2 * logLength) this.#log.splice(0, logLength)
    this.count += 1
    this.#lastAdded = this.count
    this.isUnacked = true
    if (dueMs !== undefined) this.#renewals.add(key, this.count, dueMs)
    this.#added.next()
  }

  /**
   * Treats the whole table as a single write and returns its sequence number. Clearing the log makes every replica
   * compare with us and pull what it's missing. Handovers need this because the log only lists our own writes, and we
   * may be the last replica that has another node's write.
   */
  addWholeTable(): number {
    this.#log = []
    this.count += 1
    this.#added.next()
    return this.count
  }

  /** Sends the next batch and emits when it's acknowledged. Just completes if the replica is up to date. */
  #sendNext$(replica: RemoteReplica): Observable<unknown> {
    if (this.count === 0) this.#acked.set(replica, 0)
    const acked = this.#acked.get(replica)
    if (acked === this.count) return EMPTY
    // A new replica pulls all entries anyway, so it does not need the log.
    const isInLog = acked !== undefined && this.count - acked <= this.#log.length
    return isInLog ? this.#pushSlice$(replica, acked) : this.#letFetch$(replica)
  }

  #pushSlice$(replica: RemoteReplica, acked: number): Observable<unknown> {
    const keys = this.#log.slice(acked - this.count)
    const entries = [...new Set(keys)].flatMap((key) => this.context.table.get(key) ?? [])
    const slice = takeSlice(entries.values())
    const firstUnsent = entries[slice.length]
    const lastSent = firstUnsent === undefined ? this.count : acked + keys.indexOf(firstUnsent.key)
    if (firstUnsent === undefined) this.#backlogged.delete(replica)
    else this.#backlogged.add(replica)
    return this.exchange
      .push$(replica, slice, { isLast: firstUnsent === undefined })
      .pipe(tap(() => this.#ack(replica, lastSent)))
  }

  #letFetch$(replica: RemoteReplica): Observable<unknown> {
    const lastSent = this.count
    this.#backlogged.add(replica)
    return this.exchange.fetch$(replica).pipe(tap(() => this.#ack(replica, lastSent)))
  }

  #ack(replica: RemoteReplica, write: number): void {
    this.#acked.set(replica, write)
    if (write >= this.#lastAdded) this.isUnacked = false
  }
}
