// A job's record describes its latest run. Records are totally ordered, so all nodes agree on which is newer.
import * as t from 'io-ts'
import { Format } from '../../gossip/for-features.js'
import { type MapEntry, type MapPolicy, sharedMapPolicy } from '../shared-map/for-features.js'
import type { JobStatus } from './types.js'

const maxPredecessors = 5

/** The name of the shared map that holds job records. Also used as their row type in a store. */
export const recordsName = 'grapevine-rx:jobs'
export const jobsFormat = new Format('jobs', 1)

const unixMs = t.refinement(t.number, (ms) => !Number.isNaN(new Date(ms).getTime()), 'Unix ms')

/** Attempt states, in order. A `pending` run is unfinished and waiting for its next attempt. */
const states = { claimed: 0, started: 1, pending: 2, failed: 3, completed: 4 }

export const runRecord = t.intersection([
  t.type({
    format: t.literal(jobsFormat.version),
    /** Incremented when a job starts over because its record expired or was future-dated. Present in all releases. */
    epoch: t.number,
    /** The scheduled time; 0 for `once`. */
    atMs: unixMs,
    /**
     * Incremented with each claim on this run. It's 0 in a schedule's initial record, which only marks when the job was
     * registered.
     */
    round: t.number,
    /** How many of those claims may have resulted in the job being started. */
    attempt: t.number,
    /** The number of attempts cut short by a crash or lost lease. */
    interruptions: t.number,
    /** The number of attempts that threw or timed out and were retried. */
    failures: t.number,
    state: t.keyof(states),
    /** The runner, meaning the node and process that made the latest claim. */
    node: t.string,
    processId: t.number,
    /**
     * Previous runners and their last runs, newest first. If a run we know about isn't covered by this list, the
     * record's writer never saw it, which suggests that both sides of a partition ran the job.
     */
    predecessors: t.array(t.type({ processId: t.number, atMs: unixMs })),
  }),
  t.partial({
    /** The time of the next run, according to the writer's cron expression. */
    nextMs: unixMs,
    /**
     * The interval before this run during which nothing was due on the writer's schedule. Runs may still have been due
     * on a node with a different cron expression.
     */
    gap: t.type({ fromMs: unixMs, untilMs: unixMs }),
    /** The writer's `role` option. Used to detect two services sharing a job name. */
    role: t.string,
    error: t.string,
    /** When the run was recorded as failed. */
    failedAtMs: unixMs,
    /** When to retry a pending run whose last attempt failed. */
    retryAtMs: unixMs,
    /** Present if a store has committed this record. */
    isStored: t.literal(true),
  }),
])

export type RunRecord = t.TypeOf<typeof runRecord>

export const hasEnded = ({ state }: RunRecord): boolean => states[state] >= states.failed

export const isRunning = ({ state }: RunRecord): boolean => states[state] < states.pending

/** Returns the record for an attempt that stopped without an outcome. Any node may claim the run again. */
export const interrupted = (running: RunRecord, { isGraceful }: { readonly isGraceful: boolean }): RunRecord => ({
  ...running,
  state: 'pending',
  interruptions: running.interruptions + (isGraceful ? 0 : 1),
})

/** Returns a record that gives a failed run another attempt, resetting its failure and interruption counts. */
export const reopened = ({ error: _error, failedAtMs: _failedAtMs, ...failed }: RunRecord): RunRecord => ({
  ...failed,
  state: 'pending',
  round: failed.round + 1,
  failures: 0,
  interruptions: 0,
})

export const predecessorsAfter = ({ round, processId, atMs, predecessors }: RunRecord): RunRecord['predecessors'] => {
  if (round === 0) return []
  const others = predecessors.filter((predecessor) => predecessor.processId !== processId)
  return [{ processId, atMs }, ...others].slice(0, maxPredecessors)
}

/** Whether the node that wrote `next` knew about the most recently started run recorded in `last`. */
export const followsFrom = (next: RunRecord, last: RunRecord): boolean => {
  const hasBegun = last.state !== 'claimed' && last.attempt > 0
  const [run] = hasBegun ? predecessorsAfter(last) : last.predecessors
  if (run === undefined) return true
  // If the run is too old to be in the predecessor list, we can't tell, so assume it was known.
  return predecessorsAfter(next).some(
    ({ processId, atMs }, i) => (processId === run.processId || i === maxPredecessors - 1) && atMs >= run.atMs,
  )
}

/**
 * The criteria for ordering records, most significant first. A successful attempt outranks later attempts at the same
 * run, but a failed attempt doesn't.
 */
const criteria: readonly ((record: RunRecord) => number | string | boolean)[] = [
  ({ epoch }) => epoch,
  ({ round }) => round > 0,
  ({ atMs }) => atMs,
  ({ state }) => state === 'completed',
  ({ round }) => round,
  ({ state }) => states[state],
  ({ node }) => node,
  ({ processId }) => processId,
]

/** Returns a positive number if `a` is newer or `b` is missing, and a negative one if `b` is newer. */
export const compareRecords = (a: RunRecord, b: RunRecord | undefined): number => {
  if (b === undefined) return 1
  const decisive = criteria.find((of) => of(a) !== of(b))
  return decisive === undefined ? 0 : decisive(a) > decisive(b) ? 1 : -1
}

export const recordOf = (entry: MapEntry | undefined): RunRecord | undefined =>
  runRecord.is(entry?.value) ? entry.value : undefined

/**
 * Extracts `epoch` and `format`, the two properties that every release understands. Each defaults to 0 if it's missing.
 */
export const envelopeOf = (entry: MapEntry | undefined): { readonly epoch: number; readonly format: number } => {
  const { epoch, format } = Object(entry?.value) as Record<string, unknown>
  return { epoch: typeof epoch === 'number' ? epoch : 0, format: typeof format === 'number' ? format : 0 }
}

/**
 * Orders entries by progress rather than timestamp, so a late write about an older run has no effect. Within an epoch,
 * a record we can't read beats any that we could write, so we can't replace it until it expires and a new epoch begins.
 */
const byProgress = (one: MapEntry, other: MapEntry): number => {
  const first = envelopeOf(one)
  const second = envelopeOf(other)
  const byEnvelope = first.epoch - second.epoch || first.format - second.format
  if (byEnvelope !== 0) return byEnvelope
  const a = recordOf(one)
  const b = recordOf(other)
  if (a === undefined || b === undefined) return Number(a === undefined) - Number(b === undefined)
  return compareRecords(a, b) || Number(a.isStored ?? false) - Number(b.isStored ?? false)
}

export const recordsPolicy: MapPolicy = {
  ...sharedMapPolicy,
  order: byProgress,
  ordersTombstones: true,
  usesMarks: false,
  usesTtls: false,
  growsWhenFull: true, // a record barely grows, and refusing it would stop a job that's already scheduled or running
  syncsWithStore: false, // jobs write their own rows
  awaitsSilentReplicas: false, // jobs must keep running during a partition
}

/** Converts a record to its public status, or returns `undefined` if this release can't read it. */
export const statusOf = (key: string, record: unknown): JobStatus | undefined => {
  if (!runRecord.is(record)) return undefined
  const { atMs, attempt, node, state, error, retryAtMs } = record
  const nextMs = retryAtMs ?? record.nextMs
  const kind = key.startsWith('once:') ? 'once' : 'schedule'
  const scheduledAt = kind === 'once' ? undefined : new Date(atMs)
  const shown = state === 'completed' ? state : state === 'failed' || retryAtMs !== undefined ? 'failed' : 'running'
  const lastRun = attempt === 0 ? undefined : ({ scheduledAt, attempt, node, state: shown, error } as const)
  return { name: nameOf(key), kind, lastRun, nextRunAt: nextMs === undefined ? undefined : new Date(nextMs) }
}

export const nameOf = (key: string): string => key.slice(key.indexOf(':') + 1)
