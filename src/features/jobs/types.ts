import type { Observable, Unsubscribable } from 'rxjs'
import type { RetryOptions } from './retry.js'
import type { Store } from '../storage/for-features.js'

/**
 * Runs each job on one of the nodes that registered it. A run starts only once, unless it's retried (see `retry`), it's
 * interrupted, or the network partitions and there's no `store`.
 */
export interface Jobs extends AsyncDisposable {
  /**
   * Runs `work` on a cron schedule. Each run waits for the previous one to finish or lose its lease. Unsubscribing
   * removes the job from this node but lets a run in progress finish. A job only runs on ready nodes that have
   * registered it, so different versions of a service can have different jobs.
   *
   * @param name Identifies the job across the whole cluster, regardless of its role.
   * @param expression A cron expression in Croner's syntax: five fields, or six with seconds first.
   * @throws `ConfigError` if the expression, time zone or an option is invalid. `LifecycleError` if this node has
   * already scheduled a job with this name, or after `close`.
   * @example jobs.schedule('report', '0 3 * * *', ({ scheduledAt }) => sendReport(scheduledAt), { timezone: 'Europe/Berlin' })
   */
  schedule(name: string, expression: string, work: JobWork, options?: ScheduleOptions): Unsubscribable
  /**
   * Runs `work` on one of the nodes that call `once` with this name. When it completes, the promise resolves on all of
   * them, including nodes that call later. The return value of `work` is discarded.
   *
   * If the job fails, even through repeated crashes, it runs again when called from a process that started after the
   * failure, subject to `maxAttempts`. A draining node still runs the job so that requests can finish, unless you
   * called `once` before the node was ready or the node is already handing over its state.
   *
   * Rejects with a `JobError` if the job fails or this release can't read its record, a `ConfigError` if an option is
   * invalid, or a `LifecycleError` if you call `close` or the node stops first.
   *
   * Work that outlasts the shutdown timeout is interrupted, which counts as an attempt, so with `maxAttempts: 1`, start
   * long jobs only while `gossip.isReady` is true. Every run prolongs the shutdown, so stop timers that call `once`
   * with `delayLeave`. The first `drain({ timeoutMs })` waits up to 5 s for a pending call to start; await later calls
   * before closing what they need.
   *
   * @example await jobs.once('import:2027-01', importPrices)
   */
  once(name: string, work: JobWork, options?: OnceOptions): Promise<void>
  /**
   * Resolves once this node has synced job records with all its peers. Jobs wait for this automatically.
   *
   * If the store belongs to another cluster or peers use a different store, this rejects with a `ConfigError` and the
   * `Jobs` instance closes. After `close`, it rejects with a `LifecycleError`.
   */
  ready(): Promise<void>
  /**
   * Removes all jobs from this node and aborts any runs in progress, leaving other nodes to repeat them. Resolves once
   * those runs have stopped. Idempotent.
   */
  close(): Promise<void>
  /**
   * Emits when an attempt starts or ends on this node. Past events aren't replayed. Completes when you call `close` or
   * the node stops.
   */
  readonly runs$: Observable<JobEvent>
  /**
   * Emits the current status of every job in the cluster, then each change. This includes jobs registered only on other
   * nodes. Completes when you call `close` or the node stops.
   *
   * @example jobs.statuses$.pipe(filter(({ lastRun }) => lastRun?.state === 'failed')).subscribe(alert)
   */
  readonly statuses$: Observable<JobStatus>
}

/** A job's cluster-wide status. */
export interface JobStatus {
  readonly name: string
  /** The method that registered the job. */
  readonly kind: 'schedule' | 'once'
  /** The latest attempt on any node, or `undefined` if the job hasn't run yet. */
  readonly lastRun: LastRun | undefined
  /**
   * When the next run or retry is due, or `undefined` if there is none. This can be in the past if the run is delayed
   * or no node has the job registered.
   */
  readonly nextRunAt: Date | undefined
}

/** The latest attempt at a job. */
export interface LastRun {
  /** When the run was scheduled to start, or `undefined` for a `once` job. */
  readonly scheduledAt: Date | undefined
  /** The attempt number, starting at 1. */
  readonly attempt: number
  /** The name of the node that made the attempt. */
  readonly node: string
  /** The attempt's state. If its node dies, this stays `running` until another node takes over. */
  readonly state: 'running' | 'completed' | 'failed'
  /** Why the attempt failed, truncated to 500 characters. */
  readonly error: string | undefined
}

/**
 * The function that does a job's work. If it returns a promise, an RxJS Observable or a promise of one, the run
 * lasts until that finishes. Returning any other lazy value, such as a generator or an Effect, fails the run.
 */
export type JobWork = (run: JobRun) => unknown

/** Details of the current attempt, passed to the job's function. */
export interface JobRun {
  /** The name of the job. */
  readonly name: string
  /**
   * The run's ID, such as `report@2027-01-05T02:00:00.000Z`. It's the same on every node and for every attempt. For a
   * `once` job, it's the job's name.
   */
  readonly id: string
  /** When the run was scheduled to start, even if it's late. For a `once` job, when this node called `once`. */
  readonly scheduledAt: Date
  /** The attempt number, starting at 1. If it's higher, an earlier attempt may have done some of the work. */
  readonly attempt: number
  /**
   * Aborts when `timeoutMs` elapses, you call `close`, the node stops, or the node loses the lease on a run that has
   * attempts left. If you stop early, you must throw, for example with `signal.throwIfAborted()`. Returning normally
   * marks the run as completed.
   */
  readonly signal: AbortSignal
}

/** Emitted when an attempt starts or ends. */
export interface JobEvent extends Omit<JobRun, 'signal'> {
  /**
   * What happened to the attempt:
   *
   * - `started`: it began running.
   * - `completed`: it finished successfully.
   * - `failed`: it threw or exceeded `timeoutMs`. It's only repeated by the `retry` option or a later `once` call.
   * - `aborted`: this node stopped or lost its claim. The cluster repeats the run unless it has finished elsewhere.
   */
  readonly kind: 'started' | 'completed' | 'failed' | 'aborted'
  /** The error thrown by the job, if any. */
  readonly error?: unknown
}

/** Options for `createJobs`. */
export interface JobsOptions {
  /**
   * A database that stores run records and decides which node gets each run. With a store, each attempt starts on at
   * most one process, even during a partition, and records survive a full cluster restart. Runs wait while the database
   * is down, and a crashed process's run is repeated after about 40 s. Can't be combined with `file`.
   *
   * In a crash loop, a new process may wait 15 s before taking over a run, doubling with each crash up to 16 minutes. A
   * final attempt that loses its lease may be reported as interrupted, which is corrected if it succeeds before the
   * next run. On shutdown, `signal` aborts up to a second before the timeout, and work that doesn't stop in time delays
   * the takeover by up to 45 s.
   *
   * @defaultValue The nodes decide among themselves, so each side of a partition may run a job.
   * @example createJobs(gossip, { store: postgresStore(pool) })
   */
  readonly store?: Store | undefined
  /**
   * The path of a file where this node saves run records, so they survive a full cluster restart. Use a separate file
   * for each process. If another process is using it, the jobs close with a `ConfigError`.
   *
   * @defaultValue Records are only kept in memory.
   */
  readonly file?: string | undefined
  /**
   * Whether the node waits for `jobs.ready()` before becoming ready. It doesn't wait for any job to run. Only applies
   * if you call `createJobs` before `start`, or while the node is still waiting for other work.
   *
   * @defaultValue `true`
   */
  readonly delaysReady?: boolean | undefined
}

/** Options shared by `schedule` and `once`. */
export interface JobOptions {
  /**
   * Only nodes with this role run the job.
   *
   * @defaultValue All nodes that have registered the job.
   */
  readonly role?: string | undefined
  /**
   * Retries a run that throws or times out, on any node that has the job. Later scheduled runs wait until the retries
   * are over. Retries count toward `maxAttempts`, if set.
   *
   * @defaultValue No retry.
   */
  readonly retry?: RetryOptions | undefined
  /**
   * The maximum number of attempts per run, counting failures, crashes and shutdowns alike. Once they're used up, the
   * run fails. Set it to `1` to avoid repeating work that has already started. The final attempt keeps running even if
   * it loses its lease, so it can overlap the next run.
   *
   * @defaultValue A run fails after five crashes or lost leases, so a job can't take down every process in turn. For a
   * failed `once` job, the count resets if a process that started after the failure calls `once`. `retry` has its own
   * limit, and graceful shutdowns don't count.
   */
  readonly maxAttempts?: number | undefined
  /**
   * How long an attempt may take before it fails and its `signal` aborts. In milliseconds, from 1 to 2 ** 31 - 1. The
   * attempt fails even if it's blocking its event loop. If it ignores the signal, the next run won't wait for it.
   *
   * @defaultValue No limit, but if an attempt blocks its process for a minute, another node repeats the run. That wait
   * doubles each time. The same wait applies when a crash looks like a blocked process, either because the process was
   * behind a proxy or because it crashed before any current node joined. With a `store`, an attempt that blocks for 15
   * s may lose its lease instead.
   */
  readonly timeoutMs?: number | undefined
}

/** Options for `schedule`. */
export interface ScheduleOptions extends JobOptions {
  /**
   * The IANA time zone for the cron expression, such as `'Europe/Berlin'`. Abbreviations like `BST` are refused.
   *
   * Across daylight saving changes, a job with fixed times (such as `0 2,14 * * *`) still runs once per scheduled time.
   * If that time is skipped, the job runs when the clocks change. If it occurs twice, the job runs at the first
   * occurrence. Expressions with a `*` or a full range such as `0-23` in their time fields simply
   * follow local time.
   *
   * @defaultValue `'UTC'`, so that machines with different settings agree.
   */
  readonly timezone?: string | undefined
  /**
   * How far back to catch up on missed runs. In milliseconds, 0 or more. If several missed runs are older than this,
   * only the most recent of them starts, and the rest are reported as skipped.
   *
   * @defaultValue `60000`
   */
  readonly catchUpMs?: number | undefined
}

/** Options for `once`. */
export interface OnceOptions extends JobOptions {
  /**
   * How long the cluster remembers that the job has finished. After that, calling `once` runs it again. In
   * milliseconds, at least 1000. Set it if you generate names, because the records have the same size limit as a
   * shared map has by default: about 190,000 names in a small heap.
   *
   * @defaultValue `Infinity`
   */
  readonly keepMs?: number | undefined
  /**
   * Allows the job to run before the node is ready. Set this if your startup waits for the job, as with a migration.
   *
   * @defaultValue `false`
   */
  readonly whileStarting?: boolean | undefined
}
