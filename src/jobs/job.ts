import { type Observable, Subscription, timer } from 'rxjs'
import type { Diagnostic, Gossip, Namespace } from '../index.js'
import { messageOf } from '../lib/show.js'
import type { MapReplica } from '../shared-map/replica.js'
import type { ClusterClock } from './cluster-clock.js'
import type { Schedule } from './schedule.js'
import type { Records, RunRecord } from './records.js'
import type { JobEvent, JobWork, OnceOptions } from './types.js'

export const retryDelayMs = 5000

/** What all jobs of a node share. */
export interface JobContext {
  readonly gossip: Pick<Gossip, 'name' | 'status' | 'status$' | 'peers$' | 'members' | 'owners'>
  readonly space: Namespace
  readonly replica: MapReplica
  readonly records: Records
  readonly clock: ClusterClock
  /** Each job waits for this before it looks at its record, because all of them may start or be due together. */
  readonly nextTurn$: Observable<unknown>
  readonly emit: (event: JobEvent) => void
}

/** One job on one node. It is registered until it is unsubscribed. */
export class Job extends Subscription {
  /** The key of its record. */
  readonly key: string
  /** What the work has thrown on this node. */
  thrown: unknown
  /** The end of the last gap in its record that this node has checked. */
  checkedGapMs: number | undefined
  /** What this node has reported about a silent runner, while that silence lasts. */
  reportedSilence: string | undefined
  /** On the monotonic clock, because the wall clock may be wrong. */
  readonly #registeredMs: number

  /** @param schedule Left out for `once`. */
  constructor(
    readonly context: JobContext,
    readonly name: string,
    readonly work: JobWork,
    readonly options: OnceOptions,
    readonly schedule?: Schedule,
  ) {
    super()
    this.key = `${schedule === undefined ? 'once' : 'schedule'}:${name}`
    this.#registeredMs = context.space.clock().monotonicMs
  }

  /** In Unix ms. */
  get registeredAt(): number {
    return this.context.clock.nowMs() - Math.round(this.context.space.clock().monotonicMs - this.#registeredMs)
  }

  get hasRole(): boolean {
    const { members, name } = this.context.gossip
    return this.options.role === undefined || members.get(name)?.roles.includes(this.options.role) === true
  }

  get mayRunHere(): boolean {
    const { status } = this.context.gossip
    return (
      (status === 'ready' || (status === 'starting' && this.options.whileStarting === true)) &&
      this.hasRole &&
      !this.closed
    )
  }

  idOf(atMs: number): string {
    return this.schedule === undefined ? this.name : `${this.name}@${isoOf(atMs)}`
  }

  write(record: RunRecord): void {
    this.context.records.write(this.key, record, this.options.keepMs)
  }

  fail(record: RunRecord, reason: string, details = reason): void {
    this.report('job-failed', `"${this.idOf(record.atMs)}" failed: ${details}`)
    this.write({ ...record, state: 'failed', error: reason.slice(0, 500) })
  }

  /** A node at its limits refuses writes. No caller could catch that error, and it must not end the process. */
  pauseAfter$(cause: unknown): Observable<unknown> {
    this.report(
      'job-failed',
      `this node cannot coordinate the job "${this.name}", and tries again: ${messageOf(cause)}`,
    )
    return timer(retryDelayMs, this.context.space.scheduler)
  }

  report(kind: Diagnostic['kind'], message: string): void {
    this.context.space.report({ kind, message, key: this.name })
  }
}

export const isoOf = (unixMs: number): string => new Date(unixMs).toISOString()
