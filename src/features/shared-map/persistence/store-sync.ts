import {
  auditTime,
  BehaviorSubject,
  catchError,
  concat,
  defer,
  EMPTY,
  exhaustMap,
  filter,
  map,
  merge,
  type Observable,
  of,
  repeat,
  retry,
  Subject,
  switchMap,
  take,
  takeUntil,
  takeWhile,
  tap,
  throwError,
  timer,
} from 'rxjs'
import { backoffMs } from '../../../lib/pure/backoff.js'
import { messageOf } from '../../../lib/show.js'
import type { StoreClient } from '../../storage/for-features.js'
import { withBackoff } from '../../common/waits.js'
import { BatchLimit } from './batch-limit.js'
import { BucketRows, type SaveOutcome } from './bucket-rows.js'
import type { MapContext } from '../context.js'
import { type DurableStorage, saveDelayMs } from './durable-storage.js'
import { bucketOf, buckets as allBuckets } from '../table/entry-table.js'
import { MarksRow } from './marks-row.js'
import type { StoreGuard } from './store-guard.js'

/** Context for the parts of a replica that depend on its store. */
export interface MapStoreContext extends MapContext {
  readonly storeGuard: StoreGuard
  /** `undefined` unless the entries are kept in a store. */
  readonly storeSync: StoreSync | undefined
}

const pollIntervalMs = 5000
/** How long a closing replica waits for its marks to be saved, in case the store has just stopped responding. */
const closingMarksMs = 500
const maxBatchBytes = 8 * 2 ** 20
/** In a 128 MiB map, this many rows add up to about `maxBatchBytes`. */
const rowsPerBatch = 64
const outageBackoff = { firstMs: 100, maxMs: 1000 }
/**
 * The backoff after a save conflict. It stays short because other writers keep saving in the meantime, so a writer that
 * backs off for longer gets fewer attempts and keeps losing.
 */
const conflictBackoff = { firstMs: 10, maxMs: 100 }

/** The sequence numbers of our first and last uncommitted writes to a bucket. */
interface UncommittedWrites {
  readonly first: number
  readonly last: number
}

/** Syncs a queue of buckets, one batch at a time. */
interface Worker {
  readonly queue: Set<number>
  /**
   * Whether this worker is responsible for a bucket. Each bucket belongs to one worker at a time, so the two workers
   * don't both save it.
   */
  readonly owns: (bucket: number) => boolean
  /** Whether the worker only loads rows. It can then share its buckets with the other workers. */
  readonly isReadOnly?: boolean
  readonly batchLimit: BatchLimit
  /** Why the worker's last store call failed. */
  failure?: string | undefined
}

/**
 * Syncs with a store as if it were another replica. Each batch of buckets is loaded, merged and saved if necessary. One
 * worker handles our own writes, while another polls the remaining buckets for two-way anti-entropy. That way, a slow
 * or failing poll doesn't delay writes.
 *
 * Our writes only count as committed once we've saved them ourselves. Seeing them in a loaded row isn't enough, because
 * a database failover can lose rows that were already visible.
 */
export class StoreSync implements DurableStorage {
  readonly #rows: BucketRows
  readonly #marksRow: MarksRow
  readonly #uncommitted = new Map<number, UncommittedWrites>()
  readonly #writer = workerFor((bucket) => this.#uncommitted.has(bucket))
  readonly #poller = workerFor((bucket) => !this.#uncommitted.has(bucket))
  /** Until the stored marks have been restored, saving ours would erase them. */
  #hasRestoredMarks = false
  /** The sequence number of the last write. */
  #lastWrite = 0
  /** All writes up to this sequence number are committed. */
  readonly #committedUpTo = new BehaviorSubject(0)
  readonly #saveRequests = new Subject<void>()
  /** Emits the reason when the database rejects a row containing one of our writes. */
  readonly #refusals = new Subject<string>()
  /** Buckets that may have a row we haven't loaded yet. */
  readonly #unloaded = new Set(allBuckets)
  readonly #hasAllRows = new BehaviorSubject(false)
  readonly #isLoaded = new BehaviorSubject(false)
  /** Emits when `isLoaded` becomes true. Replays to late subscribers. */
  readonly loaded$: Observable<unknown> = this.#isLoaded.pipe(filter(Boolean), take(1))

  constructor(
    private readonly context: Omit<MapStoreContext, 'storeSync'>,
    client: StoreClient,
  ) {
    const { stamps, namespace, table, storeGuard, closed$ } = context
    this.#rows = new BucketRows(context, client)
    this.#marksRow = new MarksRow(context, client, this.#rows)
    const ownWrites$ = table.changes$.pipe(filter(({ entry }) => stamps.isOwn(entry)))
    ownWrites$.subscribe(({ entry }) => this.#requireCommit(bucketOf(entry.key)))

    const written$ = merge(
      ownWrites$.pipe(auditTime(saveDelayMs, namespace.scheduler)),
      this.#saveRequests.pipe(auditTime(0, namespace.scheduler)),
    ).pipe(map(() => this.#uncommitted.keys()))
    const syncs$ = merge(this.#work$(this.#writer, written$), this.#work$(this.#poller, this.#polls$()))
    concat(storeGuard.accepted$, syncs$).pipe(takeUntil(closed$)).subscribe()
  }

  /** Whether we have the stored entries, either from the store or via a peer. The map isn't ready until we do. */
  get isLoaded(): boolean {
    return this.#isLoaded.value
  }

  get isSaved(): boolean {
    return this.#uncommitted.size === 0 && this.#rows.dirty.size === 0
  }

  get problem(): string {
    return this.#writer.failure ?? this.#poller.failure ?? 'the store has not committed them'
  }

  markLoaded(): void {
    if (!this.isLoaded) this.#isLoaded.next(true)
  }

  /**
   * Loads the stored marks, and then starts saving ours. Call this once, after the first catch-up. Even a full copy
   * from a peer can come without marks, and our first save would then erase the stored ones.
   *
   * @param isSaver See `MarksRow.keepSaving$`.
   */
  keepMarks(isSaver: () => boolean): void {
    const { namespace, closed$ } = this.context
    const retried$ = (work$: Observable<unknown>) => work$.pipe(retry(withBackoff(outageBackoff, namespace)))
    const restored$ = retried$(this.#marksRow.restore$(this.#reload$())).pipe(
      tap({
        complete: () => {
          this.#hasRestoredMarks = true
        },
      }),
    )
    const loaded$ = this.#hasAllRows.pipe(filter(Boolean), take(1))
    concat(loaded$, restored$, retried$(this.#marksRow.keepSaving$(isSaver)))
      .pipe(takeUntil(closed$))
      .subscribe()
  }

  /**
   * Runs a handover, and then tries once to save the marks, unless the store is failing. Never errors.
   *
   * @param isSaver Whether it's our job, as of the end of the handover.
   */
  withMarksSaved$(handover$: Observable<unknown>, isSaver: () => boolean): Observable<unknown> {
    const earlier = this.#marksRow.snapshot()
    const saved$ = defer(() => {
      const isFailing = (this.#writer.failure ?? this.#poller.failure) !== undefined || this.#rows.unreadable.size > 0
      const hasGivenUp = this.#uncommitted.size > 0 && !this.#rows.haveChangesUpTo(earlier.lastChange)
      return this.#hasRestoredMarks && !isFailing && !hasGivenUp && isSaver() ? this.#marksRow.saveNow$(earlier) : EMPTY
    }).pipe(
      catchError(() => EMPTY), // `StoreClient` has reported it
      takeUntil(timer(closingMarksMs, this.context.namespace.scheduler)),
    )
    return concat(handover$, saved$)
  }

  load$(): Observable<unknown> {
    return merge(this.loaded$, this.context.storeGuard.startTimeout$).pipe(take(1))
  }

  saveOwnWrites$(): Observable<unknown> {
    const refused$ = this.#refusals.pipe(switchMap((reason) => throwError(() => new Error(reason))))
    return merge(refused$, this.#commit$()).pipe(take(1))
  }

  saveAll$(): Observable<unknown> {
    return defer(() => {
      for (const bucket of this.#rows.dirty) this.#requireCommit(bucket)
      return this.#commit$()
    })
  }

  #commit$(): Observable<unknown> {
    return defer(() => {
      const lastWrite = this.#lastWrite
      this.#saveRequests.next()
      return this.#committedUpTo.pipe(
        filter((committed) => committed >= lastWrite),
        take(1),
      )
    })
  }

  #requireCommit(bucket: number): void {
    this.#lastWrite += 1
    const first = this.#uncommitted.get(bucket)?.first ?? this.#lastWrite
    this.#uncommitted.set(bucket, { first, last: this.#lastWrite })
  }

  /**
   * Polls the store immediately and then at regular intervals, emitting the buckets that have or need a row. Each poll
   * also makes the writer retry any rows that the database rejected.
   */
  #polls$(): Observable<readonly number[]> {
    return this.#retried$(this.#poller, this.#rows.list$()).pipe(
      tap((stored) => {
        this.#recordList(new Set(stored))
        this.#rows.markExpiredAsDirty()
        if (this.#uncommitted.size > 0) this.#saveRequests.next()
      }),
      map((stored) => [...this.#rows.dirty, ...stored, ...this.#rows.unreadable]),
      repeat({ delay: () => timer(pollIntervalMs, this.context.namespace.scheduler) }),
    )
  }

  /** Loads every row again, in batches that the store accepts. */
  #reload$(): Observable<unknown> {
    const reader: Worker = { ...workerFor(() => true), isReadOnly: true }
    const stored$ = defer(() => this.#rows.list$())
    return this.#work$(reader, stored$)
  }

  #work$(worker: Worker, buckets$: Observable<Iterable<number>>): Observable<unknown> {
    return buckets$.pipe(
      tap((buckets) => enqueue(worker, buckets)),
      exhaustMap(() => this.#drainQueue$(worker)),
    )
  }

  /** Processes the queue one batch at a time, and completes when it's empty. */
  #drainQueue$(worker: Worker): Observable<unknown> {
    if (worker.queue.size === 0) return EMPTY
    worker.batchLimit.forgetOutcomes()
    const { random, scheduler } = this.context.namespace
    let consecutiveConflicts = 0
    const pause$ = () =>
      timer(consecutiveConflicts === 0 ? 0 : backoffMs(consecutiveConflicts, conflictBackoff, random), scheduler)
    const batch$ = defer(() => this.#syncNextBatch$(worker))
    return this.#retried$(worker, batch$).pipe(
      tap((conflicts) => {
        worker.failure = undefined
        enqueue(worker, conflicts)
        consecutiveConflicts = conflicts.length === 0 ? 0 : consecutiveConflicts + 1
      }),
      map(() => worker.queue.size),
      repeat({ delay: pause$ }),
      takeWhile((queued) => queued > 0),
    )
  }

  /**
   * Syncs one batch and emits the buckets that had a save conflict. Always loads first, even if we already know the
   * rows' versions. Another writer can only succeed if a row stays unchanged between its load and its save, and saving
   * back-to-back would never leave it that much time.
   */
  #syncNextBatch$(worker: Worker): Observable<readonly number[]> {
    const batch = takeBatch(worker, Math.min(this.#batchSize, worker.batchLimit.maxRows))
    if (batch.length === 0) return of([])
    const putBack = (): void => {
      enqueue(worker, batch)
      worker.batchLimit.recordFailure(batch.length)
    }
    return this.#rows.load$(batch).pipe(
      map(() => batch.filter((bucket) => !this.#rows.unreadable.has(bucket))),
      tap((loaded) => this.#recordLoad(loaded)),
      switchMap((loaded) => this.#save$(worker.isReadOnly === true ? [] : loaded.filter(worker.owns))),
      tap({ next: () => worker.batchLimit.recordSuccess(batch.length), error: putBack }),
    )
  }

  /**
   * The number of rows per batch. Once everything is loaded and saved, the rows should match our in-memory table, so we
   * can estimate their size and fill a batch up to `maxBatchBytes`. That lets us poll a small map with a single load.
   */
  get #batchSize(): number {
    if (!this.isLoaded || !this.isSaved) return rowsPerBatch
    const rowBytes = this.context.table.sums.allBytes / allBuckets.length
    return Math.max(rowsPerBatch, Math.floor(maxBatchBytes / rowBytes))
  }

  #save$(loaded: readonly number[]): Observable<readonly number[]> {
    const unsaved = loaded.filter((bucket) => this.#uncommitted.has(bucket) || this.#rows.dirty.has(bucket))
    const lastWrite = this.#lastWrite
    return this.#rows.save$(unsaved).pipe(
      tap((outcomes) => this.#recordSave(outcomes, lastWrite)),
      map((outcomes) => outcomes.filter(({ kind }) => kind === 'conflict').map(({ bucket }) => bucket)),
    )
  }

  /** Marks buckets that have no row as loaded. */
  #recordList(stored: ReadonlySet<number>): void {
    this.#recordLoad([...this.#unloaded].filter((bucket) => !stored.has(bucket)))
  }

  #recordLoad(buckets: readonly number[]): void {
    for (const bucket of buckets) this.#unloaded.delete(bucket)
    if (this.#unloaded.size > 0) return
    this.#hasAllRows.next(true)
    this.markLoaded()
  }

  /** Records the outcome of a save that covered writes up to `lastWrite`. Later writes stay uncommitted. */
  #recordSave(outcomes: readonly SaveOutcome[], lastWrite: number): void {
    for (const { bucket } of outcomes.filter(({ kind }) => kind === 'committed')) {
      const last = this.#uncommitted.get(bucket)?.last ?? 0
      if (last <= lastWrite) this.#uncommitted.delete(bucket)
      else this.#uncommitted.set(bucket, { first: lastWrite + 1, last })
    }
    const limits = Array.from(this.#uncommitted.values(), ({ first }) => first - 1)
    this.#committedUpTo.next(Math.min(this.#lastWrite, ...limits))
    for (const outcome of outcomes) {
      if (outcome.kind === 'refused' && this.#uncommitted.has(outcome.bucket)) this.#refusals.next(outcome.reason)
    }
  }

  /** Retries for as long as the store fails. `StoreClient` reports the outage. */
  #retried$<T>(worker: Worker, call$: Observable<T>): Observable<T> {
    const noteFailure = (cause: unknown): void => {
      worker.failure = messageOf(cause)
    }
    return call$.pipe(tap({ error: noteFailure }), retry(withBackoff(outageBackoff, this.context.namespace)))
  }
}

const workerFor = (owns: Worker['owns']): Worker => ({ queue: new Set(), owns, batchLimit: new BatchLimit() })

const enqueue = ({ queue }: Worker, buckets: Iterable<number>): void => {
  for (const bucket of buckets) queue.add(bucket)
}

/** Dequeues up to `size` buckets, dropping any that the other worker has taken over since they were queued. */
const takeBatch = ({ queue, owns }: Worker, size: number): number[] => {
  const batch: number[] = []
  for (const bucket of queue) {
    if (batch.length === size) break
    queue.delete(bucket)
    if (owns(bucket)) batch.push(bucket)
  }
  return batch
}
