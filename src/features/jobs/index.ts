/**
 * Scheduled and one-time jobs that run on one node in the cluster, with failover during deploys and crashes.
 *
 * @see docs/guides/scheduled-jobs.md
 * @experimental
 * @module
 */
export type { RetryOptions } from './retry.js'
export { createJobs } from './create-jobs.js'
export { JobError } from './once.js'
export type * from './types.js'
