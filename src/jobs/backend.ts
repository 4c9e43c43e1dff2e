import type { Observable } from 'rxjs'
import type { Job } from './job.js'
import type { RunRecord } from './record.js'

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
}
