// Jobs with a store. Each change of a record is a compare-and-set on its row, and a claim is a lease that the runner renews.
// The replicated records serve as a cache, so that no node polls between runs. A node publishes a record there only after its own save
// of that record has succeeded, because a row that is merely visible may still be lost in a failover of the database.
import {
  catchError,
  defer,
  EMPTY,
  exhaustMap,
  filter,
  ignoreElements,
  map,
  mergeMap,
  type MonoTypeOperatorFunction,
  type Observable,
  of,
  repeat,
  retry,
  scan,
  startWith,
  switchMap,
  takeUntil,
  tap,
  throwError,
  throwIfEmpty,
  timer,
} from 'rxjs'
import { backoffMs } from '../core/lib/backoff.js'
import { messageOf } from '../lib/show.js'
import type { StoreClient } from '../storage/store-client.js'
import type { Job, JobContext, JobBackend, Lease } from './job.js'
import { compareRecords, hasEnded, interrupted, isRunning, nameOf, recordOf, type RunRecord } from './record.js'
import { replicatedBackend } from './replicated-backend.js'
import { type JobRow, JobRows, RetryableError, type StoredRecord } from './rows.js'

const renewalIntervalMs = 5000
/** The runner aborts its work this long after it has sent the last renewal that succeeded. */
const leaseMs = 20_000
/** Each renewal also reaches the peers and restarts their watch. So they poll the row only while a renewal is overdue. */
const firstPollMs = 1.5 * renewalIntervalMs
const pollIntervalMs = 5000
/** A peer ends an attempt after this many polls without a change: 30 s, well beyond the lease. Failed polls do not count. */
const unchangedPolls = 6
const retryBackoff = { firstMs: 100, maxMs: 3000 }
/** An outage must not keep `close` waiting. */
const maxRetriesWhileClosing = 2
const concurrentImports = 4

/** Claims, renews and ends the runs of jobs in the rows of a store. */
export class DatabaseJobBackend implements JobBackend {
  readonly #rows: JobRows

  constructor(
    client: StoreClient,
    private readonly context: Pick<JobContext, 'namespace' | 'replica' | 'records' | 'clock' | 'nextTurn$'>,
    private readonly isClosing: () => boolean,
  ) {
    this.#rows = new JobRows(client, context.namespace)
    this.#importAll$().subscribe()
    // A claim in the store asks no peer, so the clock of the cluster must ask for their times itself.
    context.clock.askPeers$().subscribe()
  }

  isCommitted({ isStored }: RunRecord): boolean {
    return isStored === true
  }

  refresh$({ key }: Job): Observable<unknown> {
    return defer(() => this.#loadUnlessSuperseded$(key, this.context.records.last(key))).pipe(this.#retrying())
  }

  claim$(job: Job, claim: RunRecord): Observable<Lease> {
    const started = this.#withExpiry(job, { ...claim, state: 'started' })
    const renewal$ = this.#commit$(job.key, started.record, started)
    return this.#commit$(job.key, this.context.records.last(job.key), started).pipe(
      map((sentMs) => ({ expired$: this.#leaseExpired$(sentMs, renewal$) })),
    )
  }

  write$(job: Job, previous: RunRecord | undefined, record: RunRecord): Observable<never> {
    return this.#commit$(job.key, previous, this.#withExpiry(job, record)).pipe(ignoreElements())
  }

  failover$(job: Job, running: RunRecord): Observable<never> {
    // In the deploy that adds the store, an old process holds no lease.
    if (!this.isCommitted(running)) return replicatedBackend.failover$(job, running)
    const endAttempt$ = (row: JobRow): Observable<unknown> => {
      const isGraceful = job.context.gossip.peers.get(running.node)?.status === 'left'
      return this.#save$(row, running, this.#withExpiry(job, interrupted(running, { isGraceful })))
    }
    return timer(firstPollMs, pollIntervalMs, this.context.namespace.scheduler).pipe(
      exhaustMap(() => this.#loadUnlessSuperseded$(job.key, running).pipe(catchError(ignoreRetryable$))),
      scan<JobRow, PolledRow, undefined>(countRepeats, undefined),
      filter(({ repeats }) => repeats >= unchangedPolls),
      exhaustMap(({ row }) => endAttempt$(row).pipe(catchError(ignoreRetryable$))),
      ignoreElements(),
    )
  }

  /** The renewals go on after an expiry, so that work which is slow to abort does not overlap the next attempt. */
  #leaseExpired$(claimedMs: number, renewal$: Observable<number>): Observable<unknown> {
    const { scheduler } = this.context.namespace
    return timer(renewalIntervalMs, scheduler).pipe(
      switchMap(() => renewal$),
      throwIfEmpty(),
      repeat(),
      startWith(claimedMs),
      switchMap((sentMs) => timer(leaseMs - this.#msSince(sentMs), scheduler)),
      catchError(() => of('superseded')),
    )
  }

  /** Replaces `previous`, and emits when the successful save was sent. Completes without a value if a later record is in the way. */
  #commit$(key: string, previous: RunRecord | undefined, next: StoredRecord): Observable<number> {
    return this.#loadUnlessSuperseded$(key, previous, next.record).pipe(
      switchMap((row) => this.#save$(row, previous, next)),
      tap((sentMs) => {
        if (this.#msSince(sentMs) > leaseMs / 2)
          throw new RetryableError('the process was paused before it read the reply')
      }),
      this.#retrying(),
    )
  }

  /**
   * Emits the row, unless it has a later record than `known`. It then saves that record again to make it durable, and publishes it.
   *
   * @param intended The record that the caller wants to write. The row may have it already, from a save whose reply was lost.
   */
  #loadUnlessSuperseded$(key: string, known: RunRecord | undefined, intended?: RunRecord): Observable<JobRow> {
    const supersedes = ({ record }: StoredRecord): boolean =>
      compareRecords(record, known) > 0 && compareRecords(record, intended) !== 0
    return this.#rows
      .load$(key)
      .pipe(
        switchMap((row) =>
          row.stored !== undefined && supersedes(row.stored)
            ? this.#save$(row, known, row.stored).pipe(ignoreElements())
            : of(row),
        ),
      )
  }

  /** Saves a record and publishes it. It gives way if a process without a store has claimed the run meanwhile. */
  #save$(row: JobRow, known: RunRecord | undefined, next: StoredRecord): Observable<number> {
    const { records } = this.context
    const record: RunRecord = { ...next.record, isStored: true }
    const isPreempted = (): boolean => {
      const cached = records.last(row.key)
      return cached !== undefined && !this.isCommitted(cached) && compareRecords(cached, known) > 0
    }
    return this.#rows.save$(row, { ...next, record }).pipe(
      filter(() => !isPreempted()),
      tap(() => records.write(row.key, record, next.expiresAt)),
    )
  }

  /** Copies the records of processes without a store into the store, even those of jobs that this node has not registered. */
  #importAll$(): Observable<unknown> {
    const { replica, nextTurn$ } = this.context
    const queued = new Set<string>()
    const dequeue$ = (key: string): Observable<unknown> =>
      nextTurn$.pipe(
        tap(() => queued.delete(key)),
        switchMap(() => this.#import$(key)),
      )
    return replica.changes$.pipe(
      map(({ entry }) => entry.key),
      filter((key) => !queued.has(key) && this.#importable(key) !== undefined),
      tap((key) => queued.add(key)),
      mergeMap(dequeue$, concurrentImports),
    )
  }

  #import$(key: string): Observable<unknown> {
    const cached = this.#importable(key)
    if (cached === undefined) return EMPTY
    return this.#commit$(key, cached.record, cached).pipe(
      catchError((cause: unknown) => {
        const message = `this node cannot copy the record of the job "${nameOf(key)}" into the store: ${messageOf(cause)}`
        this.context.namespace.report({ kind: 'job-failed', key: nameOf(key), message })
        return EMPTY
      }),
    )
  }

  /** A running attempt is copied only after its end, because its row would look like a lease that is never renewed. */
  #importable(key: string): StoredRecord | undefined {
    const entry = this.context.replica.table.get(key)
    const record = recordOf(entry)
    if (record === undefined || this.isCommitted(record) || isRunning(record)) return undefined
    return { record, expiresAt: entry?.expiresAt ?? Infinity }
  }

  /** A run that has not ended never expires, so it keeps its count of attempts however long all processes are down. */
  #withExpiry(job: Job, record: RunRecord): StoredRecord {
    return {
      record,
      expiresAt: hasEnded(record) ? this.context.records.expiryOf(record, job.options.keepMs) : Infinity,
    }
  }

  /** Retries with backoff until the store answers or the jobs close. */
  #retrying<T>(): MonoTypeOperatorFunction<T> {
    const { namespace, replica } = this.context
    const backoff$ = (error: unknown, failures: number): Observable<unknown> => {
      if (!(error instanceof RetryableError)) return throwError(() => error as Error)
      if (this.isClosing() && failures > maxRetriesWhileClosing) return EMPTY
      return timer(backoffMs(failures, retryBackoff, namespace.random), namespace.scheduler)
    }
    return (call$) => call$.pipe(retry({ delay: backoff$ }), takeUntil(replica.closed$))
  }

  #msSince(monotonicMs: number): number {
    return this.context.namespace.clock().monotonicMs - monotonicMs
  }
}

/** A row, and how many polls have found its version again. */
interface PolledRow {
  readonly row: JobRow
  readonly repeats: number
}

const countRepeats = (last: PolledRow | undefined, row: JobRow): PolledRow => ({
  row,
  repeats: last?.row.version === row.version ? last.repeats + 1 : 0,
})

const ignoreRetryable$ = (error: unknown): Observable<never> =>
  error instanceof RetryableError ? EMPTY : throwError(() => error as Error)
