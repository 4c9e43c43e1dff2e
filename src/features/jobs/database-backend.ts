// The backend for jobs with a store. Every record update is a compare-and-set on its row, and a claim is a lease that
// the runner (the process running the job) keeps renewing. We also publish each record to peers through a shared map,
// which acts as a cache, so nobody has to poll between runs. We only publish a record after saving it ourselves: a row
// we've merely read could still be lost in a database failover, whereas a successful save proves that it's durable.
import {
  catchError,
  defer,
  EMPTY,
  exhaustMap,
  filter,
  ignoreElements,
  interval,
  map,
  mergeMap,
  type MonoTypeOperatorFunction,
  type Observable,
  of,
  repeat,
  retry,
  share,
  startWith,
  switchMap,
  takeUntil,
  tap,
  throwError,
  throwIfEmpty,
  timer,
} from 'rxjs'
import { uptimeMsOf } from '../../lib/pure/clock.js'
import { clockRefreshMs } from '../common/cluster-clock.js'
import { backoffMs } from '../../lib/pure/backoff.js'
import { printable } from '../../lib/printable.js'
import { messageOf } from '../../lib/show.js'
import { LeaseWatch, maxAgeStepMs, RetryableError, type StoreClient } from '../storage/for-features.js'
import { CallQueue } from './call-queue.js'
import type { Job, JobContext, JobBackend, Lease } from './job.js'
import { JobError } from './once.js'
import {
  compareRecords,
  hasEnded,
  interrupted,
  isRunning,
  nameOf,
  recordOf,
  recordsName,
  type RunRecord,
} from './record.js'
import { replicatedBackend } from './replicated-backend.js'
import { type JobRow, JobRows, type StoredRecord } from './rows.js'

const renewalIntervalMs = 5000
/** How long a lease lasts, measured from when the runner sent its last successful renewal. */
const leaseMs = 20_000
/** The lease age at which another process may take over, well after the runner has noticed the expiry. */
const takeoverAgeMs = 1.5 * leaseMs
/**
 * How long a process must have been up before it may take over a lease.
 *
 * A process in a restart loop could spend most of its life waiting for the lease to expire, then start the attempt just
 * before being killed. We don't know how long such a process lives, so the minimum doubles with each interruption. It
 * doesn't apply if the lease had already expired at our first poll, because then we've lost no time waiting.
 */
const minUptime = { firstMs: 15_000, maxMs: 960_000 }
/**
 * How long the runner's peers wait for a lease renewal before they start polling the row. They don't normally need to
 * poll, because renewals are replicated to them.
 */
const overdueMs = 1.5 * renewalIntervalMs
/**
 * How often to poll another process's lease. Each poll adds at most `maxAgeStepMs` to the lease's age. We poll a little
 * more often than that, so no time goes uncounted if a poll is slightly late.
 */
const pollIntervalMs = maxAgeStepMs - 400
const retryBackoff = { firstMs: 100, maxMs: 3000 }
/** Limits retries while closing, so a store outage can't block `close`. */
const maxRetriesWhileClosing = 2
const concurrentImports = 4

/**
 * Claims, renews and finishes job runs using rows in a store.
 *
 * Lease renewals and saves of an attempt's outcome bypass the call queue, because the lease could expire while they
 * wait. Starting a run takes two queued calls: a refresh, which reloads the job's row, and then a claim. Claims have
 * priority, so they don't wait behind other jobs' refreshes.
 *
 * Each job has a preferred node, and the other nodes wait before queuing their refresh (see claims.ts). When many jobs
 * are due together, we therefore handle the ones that prefer us before competing with peers for the rest.
 */
export class DatabaseJobBackend implements JobBackend {
  readonly #rows: JobRows
  readonly #queue: CallQueue

  constructor(
    private readonly client: StoreClient,
    private readonly context: Pick<JobContext, 'namespace' | 'replica' | 'records' | 'clock' | 'nextTurn$'>,
    private readonly isClosing: () => boolean,
  ) {
    this.#rows = new JobRows(client, context.namespace)
    this.#queue = new CallQueue(context.namespace.scheduler)
    this.#importAll$().subscribe()
    // Claiming through the store doesn't contact peers, so we have to ask for their clock readings separately.
    const refresh$ = interval(clockRefreshMs, context.namespace.scheduler).pipe(
      filter(() => context.clock.isOwnWrong),
      share(),
    )
    context.replica.askClocks$(refresh$).subscribe()
  }

  isCommitted({ isStored }: RunRecord): boolean {
    return isStored === true
  }

  refresh$({ key }: Job): Observable<unknown> {
    const load$ = defer(() => this.#loadUnlessSuperseded$(key, this.context.records.last(key)))
    return this.#queue.enqueue$('low', load$).pipe(this.#retrying())
  }

  claim$(job: Job, claim: RunRecord): Observable<Lease> {
    const started = this.#withExpiry(job, { ...claim, state: 'started' })
    const claim$ = this.#commit$(job.key, this.context.records.last(job.key), started)
    const renewal$ = this.#commit$(job.key, started.record, started).pipe(this.#retrying())
    return this.#queue.enqueue$('high', claim$).pipe(
      this.#retrying(),
      map((sentMs) => ({ expired$: this.#leaseExpired$(sentMs, renewal$) })),
      // Give up on the claim if the database rejects the row. We don't do this when saving an outcome, because losing
      // the outcome would make the job run again.
      takeUntil(this.failOnRefusal$(job)),
    )
  }

  write$(job: Job, previous: RunRecord | undefined, record: RunRecord): Observable<never> {
    const commit$ = this.#commit$(job.key, previous, this.#withExpiry(job, record))
    const isFirstRecord = record.round === 0
    return (isFirstRecord ? this.#queue.enqueue$('low', commit$) : commit$).pipe(this.#retrying(), ignoreElements())
  }

  failover$(job: Job, running: RunRecord): Observable<never> {
    // During a rolling deploy that introduces a store, the old processes still run jobs without a lease. There's
    // nothing to poll in that case, so we rely on the failure detector instead.
    if (!this.isCommitted(running)) return replicatedBackend.failover$(job, running)
    const { namespace, replica } = this.context
    const watch = new LeaseWatch(this.client, namespace.clock, recordsName, job.key)
    const isLastAttempt = !job.hasAttemptAfter(interrupted(running, { isGraceful: false }))
    const minUptimeMs = backoffMs(running.interruptions + 1, minUptime)
    const warning = `"${job.idOf(running.atMs)}" was interrupted, perhaps by a restart loop, so it is waiting for a process that has either just started or been up for ${minUptimeMs / 1000} s`
    let mustWaitForUptime = false
    const poll$ = this.#loadUnlessSuperseded$(job.key, running).pipe(
      switchMap((row) => {
        const renewal = row.stored?.renewal ?? row.version
        const takeOverIfExpired$ = (): Observable<unknown> => {
          const hasExpired = watch.ageMsOf(renewal) >= takeoverAgeMs
          mustWaitForUptime ||= !hasExpired
          if (!hasExpired) return EMPTY
          const isTooYoung = mustWaitForUptime && this.#msSince(job.context.createdMs) < minUptimeMs
          if (isLastAttempt || !isTooYoung) return this.#interrupt$(job, running, row)
          job.setRunnerWarning(warning)
          return EMPTY
        }
        return watch.poll$([renewal]).pipe(
          throwIfEmpty(() => new RetryableError('could not record how long the lease has gone without renewal')),
          switchMap(takeOverIfExpired$),
        )
      }),
    )
    const isRunnerPeer = replica.replicaSet.live.get(running.node)?.id === running.processId
    return timer(isRunnerPeer ? overdueMs : 0, pollIntervalMs, namespace.scheduler).pipe(
      exhaustMap(() => this.#queue.enqueue$('low', poll$).pipe(this.#retrying())),
      ignoreElements(),
    )
  }

  failOnRefusal$(job: Job): Observable<never> {
    return this.#rows.refusals$.pipe(
      filter(({ key }) => key === job.key),
      switchMap(({ message }) => throwError(() => new JobError(message))),
    )
  }

  #interrupt$(job: Job, running: RunRecord, row: JobRow): Observable<unknown> {
    const isGraceful = job.context.gossip.peers.get(running.node)?.status === 'left'
    job.takenOver = interrupted(running, { isGraceful })
    return this.#save$(row, running, this.#withExpiry(job, job.takenOver))
  }

  /**
   * Renews the lease, and emits if it expires or is superseded. We keep renewing after expiry, because the job may be
   * slow to abort. A late renewal can still stop a peer from starting the next attempt while ours is running.
   */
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

  /**
   * Replaces `previous` and emits the time at which the successful save was sent. Completes without emitting if the row
   * has a newer record.
   */
  #commit$(key: string, previous: RunRecord | undefined, next: StoredRecord): Observable<number> {
    return this.#loadUnlessSuperseded$(key, previous, next.record).pipe(
      switchMap((row) => this.#save$(row, previous, next)),
      tap((sentMs) => {
        if (this.#msSince(sentMs) > leaseMs / 2)
          throw new RetryableError('the process was paused before it read the reply')
      }),
    )
  }

  /**
   * Loads and emits the row. If its record is newer than `known`, we instead save that record again to make sure it's
   * durable, publish it and complete without emitting.
   *
   * @param intended The record the caller wants to write. The row may already have it if an earlier reply was lost.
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

  /** Saves a record, then publishes it unless a process without a store has claimed the run in the meantime. */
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

  /** Imports records written by processes that have no store, even for jobs we haven't registered. */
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
      filter((key) => !queued.has(key) && this.#recordToImport(key) !== undefined),
      tap((key) => queued.add(key)),
      mergeMap(dequeue$, concurrentImports),
    )
  }

  #import$(key: string): Observable<unknown> {
    const cached = this.#recordToImport(key)
    if (cached === undefined) return EMPTY
    return this.#commit$(key, cached.record, cached).pipe(
      this.#retrying(),
      catchError((cause: unknown) => {
        const message = `cannot copy the record for job "${nameOf(key)}" into the store: ${messageOf(cause)}`
        this.context.namespace.report({ kind: 'job-failed', key: nameOf(key), message: printable(message) })
        return EMPTY
      }),
    )
  }

  /**
   * Returns the record if it needs importing. Running attempts are skipped until they finish. Their runner has no store
   * and would never renew the row, so peers would see an expired lease and repeat the run.
   */
  #recordToImport(key: string): StoredRecord | undefined {
    const entry = this.context.replica.table.get(key)
    const record = recordOf(entry)
    if (record === undefined || this.isCommitted(record) || isRunning(record)) return undefined
    return { record, expiresAt: entry?.expiresAt ?? Infinity }
  }

  /** Adds an expiry to a record. Unfinished runs never expire, so their attempt count survives any downtime. */
  #withExpiry(job: Job, record: RunRecord): StoredRecord {
    return {
      record,
      expiresAt: hasEnded(record) ? this.context.records.expiryOf(record, job.options.keepMs) : Infinity,
    }
  }

  /** Retries with backoff until the store responds or we close. */
  #retrying<T>(): MonoTypeOperatorFunction<T> {
    const { namespace, replica } = this.context
    const backoff$ = (error: unknown, failures: number): Observable<unknown> => {
      if (!(error instanceof RetryableError)) return throwError(() => error as Error)
      if (this.isClosing() && failures > maxRetriesWhileClosing) return EMPTY
      return timer(backoffMs(failures, retryBackoff, namespace.random), namespace.scheduler)
    }
    return (call$) => call$.pipe(retry({ delay: backoff$ }), takeUntil(replica.closed$))
  }

  #msSince(uptimeMs: number): number {
    return uptimeMsOf(this.context.namespace.clock()) - uptimeMs
  }
}
