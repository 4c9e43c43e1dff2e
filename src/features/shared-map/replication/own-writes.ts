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
import type { RemoteReplica, MapReplicaSet } from './replica-set.js'
import type { MapStoreContext } from '../persistence/store-sync.js'

/** The log keeps the keys of at least this many writes, and of at most twice as many. */
const logLength = 10_000

/**
 * Replicates the writes of this node, which have sequence numbers from 1 on. Each replica gets the writes that it has not
 * acknowledged, one slice at a time and at its own pace. If the log does not reach back far enough, the replica pulls them by a
 * comparison.
 */
export class OwnWrites {
  /** The number of the last write. */
  count = 0
  /** Whether the last `add` still lacks its first acknowledgement. */
  isUnacked = false
  /** Emits now, after each acknowledgement, and after each change of the replica set. */
  readonly progress$: Observable<unknown>
  /** The keys of the latest writes. The last one is that of the write `count`. */
  #log: string[] = []
  /** The number of the last `add`. Unlike `count`, this ignores `addWholeTable`. */
  #lastAdded = 0
  /** The sequence number up to which each replica has acknowledged all writes. A new replica has none. */
  readonly #acked = new WeakMap<RemoteReplica, number>()
  readonly #added = new Subject<void>()

  constructor(
    private readonly context: MapStoreContext,
    private readonly replicaSet: MapReplicaSet,
    private readonly exchange: EntryExchange,
  ) {
    // The writes of one turn travel together.
    const due$ = this.#added.pipe(auditTime(0, context.namespace.scheduler), share(), startWith('now'))
    const sendAll$ = (replica: RemoteReplica) => this.#sendNext$(replica).pipe(expand(() => this.#sendNext$(replica)))
    const sends$ = replicaSet.each$((replica) => due$.pipe(exhaustMap(() => sendAll$(replica))))
    const acks$ = concat(context.storeGuard.checked$, sends$).pipe(takeUntil(context.closed$), share())
    acks$.subscribe()
    this.progress$ = merge(acks$, replicaSet.changed$)
  }

  /** The live replicas that have not acknowledged the write with this number. */
  lacking(write: number): RemoteReplica[] {
    return [...this.replicaSet.live.values()].filter((replica) => (this.#acked.get(replica) ?? 0) < write)
  }

  /** Logs a write. The log holds only the key, so replicas get the entry that is current when it is sent. */
  add(key: string): void {
    this.#log.push(key)
    if (this.#log.length > 2 * logLength) this.#log.splice(0, logLength)
    this.count += 1
    this.#lastAdded = this.count
    this.isUnacked = true
    this.#added.next()
  }

  /**
   * Counts the whole table as one write, and returns its sequence number. A handover needs that, because this node may have the last
   * copy of another node's write.
   */
  addWholeTable(): number {
    this.#log = []
    this.count += 1
    this.#added.next()
    return this.count
  }

  /** Sends the next writes, and emits at their acknowledgement. Empty if the replica has all writes. */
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
    return this.exchange.push$(replica, slice).pipe(tap(() => this.#ack(replica, lastSent)))
  }

  #letFetch$(replica: RemoteReplica): Observable<unknown> {
    const lastSent = this.count
    return this.exchange.fetch$(replica).pipe(tap(() => this.#ack(replica, lastSent)))
  }

  #ack(replica: RemoteReplica, write: number): void {
    this.#acked.set(replica, write)
    if (write >= this.#lastAdded) this.isUnacked = false
  }
}
