import { type Observable, Subscription, timer } from 'rxjs'
import { formatDuration } from '../../lib/pure/clock.js'
import type { Diagnostic, Gossip, Namespace } from '../../gossip/index.js'
import { type RetryPolicy, retryPolicyOf } from './retry.js'
import { printable } from '../../lib/printable.js'
import { messageOf } from '../../lib/show.js'
import type { MapReplica } from '../shared-map/for-features.js'
import type { ClusterClock } from '../common/cluster-clock.js'
import type { Schedule } from './schedule.js'
import type { RunRecord } from './record.js'
import type { Records } from './records.js'
import type { JobEvent, JobWork, OnceOptions } from './types.js'

/** Without `maxAttempts`, this limit keeps a job that kills its process from killing all processes in turn. */
const maxInterruptions = 5
const noRetry = retryPolicyOf({ maxRetries: 0 })
const pauseAfterErrorMs = 5000

/** The right to make one attempt at a run. */
export interface Lease {
  /** Keeps the lease alive while it is subscribed, and emits if the lease expires. */
  readonly expired$: Observable<unknown>
}

/**
 * Decides which of several competing writes to the record of a job takes effect. The nodes decide that among themselves, or a database
 * decides it. In both cases the results appear in `Records`. All streams are cold.
 */
export interface JobBackend {
  /** Whether the record is as durable as this backend can make it. */
  isCommitted(record: RunRecord): boolean
  /** Emits if the backend has no later record of the job than this node. Otherwise it fetches that record and completes. */
  refresh$(job: Job): Observable<unknown>
  /** Emits a lease if the claim wins, and completes without one if it loses. */
  claim$(job: Job, claim: RunRecord): Observable<Lease>
  /** Replaces `previous`. Completes when the record is written, or a later one has superseded it. */
  write$(job: Job, previous: RunRecord | undefined, record: RunRecord): Observable<never>
  /** Watches the attempt of another process, and ends that attempt if the process is lost. */
  failover$(job: Job, running: RunRecord): Observable<never>
  /** Errors with a `JobError` when the backend refuses a record of the job, for example because of a constraint. */
  failOnRefusal$(job: Job): Observable<never>
}

export interface JobContext {
  readonly gossip: Pick<
    Gossip,
    'name' | 'status' | 'status$' | 'peers' | 'peers$' | 'members' | 'owners' | 'delayLeave'
  >
  /** Provides the local clock, the scheduler, random numbers and diagnostics. */
  readonly namespace: Namespace
  readonly replica: MapReplica
  readonly records: Records
  readonly backend: JobBackend
  readonly clock: ClusterClock
  /** When the process created its jobs, on the monotonic clock. */
  readonly createdMs: number
  /** Spreads the jobs over turns of the event loop, because all of them may be due together. */
  readonly nextTurn$: Observable<unknown>
  readonly emit: (event: JobEvent) => void
  /** Whether the node has begun to hand over its records. Its peers might not learn of the end of a run that began later. */
  readonly isHandingOver: () => boolean
}

/** One job on one node. It is registered until it is unsubscribed. */
export class Job extends Subscription {
  /** The key of its record. */
  readonly key: string
  /** The error of the last attempt on this node. */
  thrown: unknown
  /** Up to when this node has checked for runs of its cron expression that another node's expression has skipped. */
  checkedGapMs: number | undefined
  /** The scheduled time of the last run that this node has reported for its other role. */
  reportedClashMs: number | undefined
  /** The scheduled time of the first run that had not ended, by the last record that this node took for valid. */
  lastDueMs: number | undefined
  /** The warning that this node has reported while it waits to replace the node that runs the job. */
  #runnerWarning: string | undefined
  /** The record with which this node has last ended an expired lease. */
  takenOver: RunRecord | undefined
  /**
   * Whether this node still begins the run while it drains. A request may await a `once`, and the shutdown waits for that request. A
   * `once` from the start of the process, such as a migration, is left to the next process.
   */
  mayRunWhileDraining: boolean
  /** On the monotonic clock, because the wall clock may be wrong. */
  readonly #registeredMs: number
  readonly #retry: RetryPolicy

  /** @param schedule Left out for `once`. */
  constructor(
    readonly context: JobContext,
    readonly name: string,
    readonly work: JobWork,
    readonly options: OnceOptions,
    readonly schedule?: Schedule,
  ) {
    super()
    this.#retry = options.retry === undefined ? noRetry : retryPolicyOf(options.retry)
    this.key = `${schedule === undefined ? 'once' : 'schedule'}:${name}`
    const { status } = context.gossip
    this.mayRunWhileDraining = schedule === undefined && (status === 'ready' || status === 'draining')
    this.#registeredMs = context.namespace.clock().monotonicMs
  }

  /** When this node registered the job, in Unix ms on the clock of the cluster. */
  get registeredAt(): number {
    return this.context.clock.unixMsAt(this.#registeredMs)
  }

  get hasRole(): boolean {
    const { members, name } = this.context.gossip
    return this.options.role === undefined || members.get(name)?.roles.includes(this.options.role) === true
  }

  get mayRunHere(): boolean {
    const { status } = this.context.gossip
    const takesWork =
      status === 'ready' ||
      (status === 'starting' && this.options.whileStarting === true) ||
      (status === 'draining' && this.mayRunWhileDraining && !this.context.isHandingOver())
    return takesWork && this.hasRole && !this.closed
  }

  idOf(atMs: number): string {
    return this.schedule === undefined ? this.name : `${this.name}@${isoOf(atMs)}`
  }

  hasAttemptAfter({ attempt, interruptions }: RunRecord): boolean {
    const { maxAttempts } = this.options
    return maxAttempts === undefined ? interruptions < maxInterruptions : attempt < maxAttempts
  }

  write$(previous: RunRecord | undefined, record: RunRecord): Observable<never> {
    return this.context.backend.write$(this, previous, record)
  }

  /** Reports a failed attempt, and schedules a retry if the options allow one. Only `reason` is sent to the other nodes. */
  failAttempt$(running: RunRecord, reason: string, details = reason): Observable<never> {
    const { namespace, clock } = this.context
    const failures = running.failures + 1
    if (failures > this.#retry.maxRetries || !this.hasAttemptAfter(running))
      return this.failRun$(running, reason, details)
    const delayMs = this.#retry.delayMs(failures, namespace.random)
    const subject = `attempt ${running.attempt} of "${printable(this.idOf(running.atMs))}"`
    this.report('job-failed', `${subject} failed, and a retry follows in ${formatDuration(delayMs)}: ${details}`)
    const retryAtMs = clock.nowMs() + delayMs
    return this.write$(running, { ...running, state: 'pending', failures, retryAtMs, error: storable(reason) })
  }

  /** Reports a failure, and ends the run. */
  failRun$(last: RunRecord, reason: string, details = reason): Observable<never> {
    const { retryAtMs: _, ...run } = last
    this.report('job-failed', `"${printable(this.idOf(run.atMs))}" failed: ${details}`)
    return this.write$(last, {
      ...run,
      state: 'failed',
      failedAtMs: this.context.clock.nowMs(),
      error: storable(reason),
    })
  }

  /** A node at its limits refuses writes. No caller could catch that error, and it must not end the process. */
  pauseAfter$(cause: unknown): Observable<unknown> {
    const message = `this node cannot coordinate the job "${this.name}", and tries again: ${messageOf(cause)}`
    this.report('job-failed', printable(message))
    return timer(pauseAfterErrorMs, this.context.namespace.scheduler)
  }

  /** Reports a warning only once, although each poll or a late write of the runner finds it again. */
  setRunnerWarning(warning: string | undefined): void {
    if (warning !== undefined && warning !== this.#runnerWarning) this.report('job-late', warning)
    this.#runnerWarning = warning
  }

  report(kind: Diagnostic['kind'], message: string): void {
    this.context.namespace.report({ kind, message, key: this.name })
  }
}

/** Cuts a string to 500 characters, and replaces the characters that a store refuses: NUL and lone surrogates. */
export const storable = (text: string): string => text.slice(0, 500).replace(/[\0\p{Surrogate}]/gu, '\uFFFD')

export const isoOf = (unixMs: number): string => new Date(unixMs).toISOString()
