import type { Observable, Unsubscribable } from 'rxjs'
import type { RetryOptions } from './retry.js'
import type { Store } from '../storage/for-features.js'

/**
 * Jobs that run on one of the nodes that have registered them. Each run starts once, unless it has `retry`, its attempt is
 * interrupted, or the network splits while the jobs have no `store`.
 */
export interface Jobs extends AsyncDisposable {
  /**
   * Runs `work` at the times of a cron expression. Each run waits until the previous one has ended or lost its lease. Unsubscribing
   * removes the job from this node, after a run that has begun. Only ready nodes that have registered the job run it, so two
   * versions of a service may have different jobs.
   *
   * @param name Identifies the job in the cluster, whatever its role.
   * @param expression Five fields, or six with seconds first, in the syntax of croner.
   * @throws `ConfigError` for an invalid expression, time zone or option; `LifecycleError` if this node has scheduled the name
   *   already, and after `close`.
   * @example jobs.schedule('report', '0 3 * * *', ({ scheduledAt }) => sendReport(scheduledAt), { timezone: 'Europe/Berlin' })
   */
  schedule(name: string, expression: string, work: JobWork, options?: ScheduleOptions): Unsubscribable
  /**
   * Runs `work` on one of the nodes that call this with the same name. Resolves on all of them when it has ended, also on nodes that
   * call it later. The result of `work` is not kept. If the work has failed, also by crashes, the call of a process that has started
   * since then runs it again, within `maxAttempts`. A draining node still does the work, so that a request can finish, unless the call
   * came before the node was ready, or the node already hands over its state.
   *
   * Rejects with a `JobError` if the work has failed or this release cannot read its record, a `ConfigError` for an invalid option, or a `LifecycleError` if the jobs close
   * or the node stops first.
   *
   * @example await jobs.once('import:2027-01', importPrices)
   */
  once(name: string, work: JobWork, options?: OnceOptions): Promise<void>
  /**
   * Resolves when this node has the records of all its peers. Jobs wait for that by themselves.
   *
   * Rejects with a `ConfigError` if the store belongs to another cluster or the peers use another store, and with a `LifecycleError`
   * after `close`. After such a `ConfigError`, the jobs of this node are closed.
   */
  ready(): Promise<void>
  /** Removes all jobs from this node, aborts its runs, and resolves when their work has ended. Other nodes repeat them. Idempotent. */
  close(): Promise<void>
  /** The start and the end of each attempt on this node. No replay. Completes on `close`, and when the node stops. */
  readonly runs$: Observable<JobEvent>
  /**
   * How far the cluster has come with its jobs, also with those that only other nodes have registered. A new subscriber gets the status
   * of each job, and then each change. Completes with `runs$`.
   *
   * @example jobs.statuses$.pipe(filter(({ lastRun }) => lastRun?.state === 'failed')).subscribe(alert)
   */
  readonly statuses$: Observable<JobStatus>
}

/** What the cluster remembers of a job. */
export interface JobStatus {
  readonly name: string
  /** The method that registered the job. */
  readonly kind: 'schedule' | 'once'
  /** The latest attempt on any node; `undefined` before the first. */
  readonly lastRun: LastRun | undefined
  /** The time of the next run or retry; `undefined` if there is none. It is in the past while the run waits, or no node has the job. */
  readonly nextRunAt: Date | undefined
}

/** The latest attempt at a job. */
export interface LastRun {
  /** `undefined` for `once`. */
  readonly scheduledAt: Date | undefined
  /** Starts at 1. */
  readonly attempt: number
  /** The name of the node that made the attempt. */
  readonly node: string
  /** If that node dies, the state stays `running` until another node takes over. */
  readonly state: 'running' | 'completed' | 'failed'
  /** Why the attempt failed, in at most 500 characters. */
  readonly error: string | undefined
}

/**
 * The work of a job. It ends when it returns, when its promise settles, or when its RxJS Observable ends. Any other result that
 * waits to be started, such as a generator or an Effect, fails the run.
 */
export type JobWork = (run: JobRun) => unknown

/** One attempt at one run of a job. */
export interface JobRun {
  /** The name of the job. */
  readonly name: string
  /** The same on all nodes and in all attempts, like `report@2027-01-05T02:00:00.000Z`. For `once`, the name. */
  readonly id: string
  /** The time that the expression gives, also if the run is late. For `once`, the time of the call on this node. */
  readonly scheduledAt: Date
  /** Starts at 1. A higher number means that another attempt may have done a part of the work. */
  readonly attempt: number
  /**
   * Aborts after `timeoutMs`, on `close`, and when this node stops or loses the lease of a run that has attempts left. Work
   * that ends early because of it must throw, as `signal.throwIfAborted()` does. Work that returns counts as completed.
   */
  readonly signal: AbortSignal
}

/** The start or the end of an attempt. */
export interface JobEvent extends Omit<JobRun, 'signal'> {
  /**
   * - `started`, `completed`.
   * - `failed`: the work threw, or took longer than `timeoutMs`. Only `retry` or a later `once` makes another attempt.
   * - `aborted`: this node stopped or lost the run. The cluster repeats the run unless it has ended elsewhere.
   */
  readonly kind: 'started' | 'completed' | 'failed' | 'aborted'
  /** What the work threw. */
  readonly error?: unknown
}

/** The options of `createJobs`. */
export interface JobsOptions {
  /**
   * A database that keeps the records of the runs and decides each claim. An attempt then starts on at most one process, also during a
   * partition, and the records survive the end of all processes. Runs wait while the database is down, and the run of a crashed process
   * is repeated after about 40 s. It excludes `file`.
   *
   * @defaultValue The nodes decide among themselves, so each side of a partition may run a job.
   * @example createJobs(gossip, { store: postgresStore(pool) })
   */
  readonly store?: Store | undefined
  /**
   * The path of a file in which this node keeps the records of the runs, so that they survive a stop of the whole cluster.
   *
   * @defaultValue The records are in the memory of the nodes.
   */
  readonly file?: string | undefined
  /**
   * Whether the node becomes ready only after `ready()` of the jobs has resolved. That never waits for a run. It applies to jobs that are
   * created before `start`, or while the node still waits for other work.
   *
   * @defaultValue `true`
   */
  readonly delaysReady?: boolean | undefined
}

/** The options of every job. */
export interface JobOptions {
  /**
   * Only nodes with this role run the job.
   *
   * @defaultValue All nodes that have registered the job.
   */
  readonly role?: string | undefined
  /**
   * Retries a run whose work has thrown or timed out, on any node with the job. Later runs of a schedule wait meanwhile. Retries
   * count towards `maxAttempts`, if that is set.
   *
   * @defaultValue No retry.
   */
  readonly retry?: RetryOptions | undefined
  /**
   * The most attempts that one run may have, whatever has ended the earlier ones: a failure, a crash or a shutdown. The run then
   * fails. With `1`, work that has begun is not repeated. The last attempt goes on if it loses its lease, so the next run can overlap it.
   *
   * @defaultValue A run fails after five attempts whose process has crashed or lost its lease, so that a job cannot kill all
   * processes in turn. A later process gives a failed `once` five more. `retry` has its own limit, and graceful shutdowns have none.
   */
  readonly maxAttempts?: number | undefined
  /**
   * An attempt fails if it takes longer than this, also if it blocks its process. In milliseconds, from 1 to 2 ** 31 - 1. Its
   * `signal` then aborts. The next run does not wait for work that ignores the signal.
   *
   * @defaultValue No limit. Another node repeats a run that blocks its process for a minute, the next one after two more, and so on.
   *   The nodes also wait this long after a crash that they cannot tell from a blocked process: one behind a proxy, or one that happened
   *   before any of them had joined. With a `store`, an attempt that blocks its process for 15 s may lose its lease instead.
   */
  readonly timeoutMs?: number | undefined
}

/** The options of `schedule`. */
export interface ScheduleOptions extends JobOptions {
  /**
   * The IANA time zone of the expression, like `'Europe/Berlin'`.
   *
   * When the clocks change, a job at fixed times, such as `0 2,14 * * *`, still runs once for each of them: a skipped time runs at the
   * moment of the change, and a repeated time runs at its first occurrence. An expression with a `*` in its time of day follows the clock.
   *
   * @defaultValue `'UTC'`, so that machines with different settings agree.
   */
  readonly timezone?: string | undefined
  /**
   * Of the runs that are later than this, only the newest starts. The others are reported as skipped. In milliseconds, 0 or more.
   *
   * @defaultValue `60000`
   */
  readonly catchUpMs?: number | undefined
}

/** The options of `once`. */
export interface OnceOptions extends JobOptions {
  /**
   * How long the cluster remembers that the job has ended. A later call runs it again. In milliseconds, at least 1000.
   *
   * @defaultValue `Infinity`
   */
  readonly keepMs?: number | undefined
  /**
   * Lets a node run the job before it is ready. Set it if the start of the application waits for the job, as for a migration.
   *
   * @defaultValue `false`
   */
  readonly whileStarting?: boolean | undefined
}
