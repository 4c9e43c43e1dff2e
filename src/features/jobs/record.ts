// The record of a job describes its latest run. Records have a total order, so all nodes agree on which of two records is the later one.
import * as t from 'io-ts'
import { Format } from '../../gossip/for-features.js'
import type { MapEntry } from '../shared-map/for-features.js'
import type { JobStatus } from './types.js'

const maxPredecessors = 5

/** The name of the shared map with the records, and the type of their rows in a store. */
export const recordsName = 'grapevine-rx:jobs'
export const jobsFormat = new Format('jobs', 1)

const unixMs = t.refinement(t.number, (ms) => !Number.isNaN(new Date(ms).getTime()), 'Unix ms')

/** The states of an attempt, in their order. A `pending` run has not ended, and waits for its next attempt. */
const states = { claimed: 0, started: 1, pending: 2, failed: 3, completed: 4 }

export const runRecord = t.intersection([
  t.type({
    format: t.literal(jobsFormat.version),
    /** Rises when a job starts over, because its record has expired or lay in the future. All releases have it. */
    epoch: t.number,
    /** The scheduled time; 0 for `once`. */
    atMs: unixMs,
    /** Rises with each claim of this run. 0 in the first record of a schedule, which only marks the time of its registration. */
    round: t.number,
    /** Counts the claims whose work may have begun. */
    attempt: t.number,
    /** Counts the attempts that a crash or a lost lease has ended. */
    interruptions: t.number,
    /** Counts the attempts that have thrown or timed out, and were given a retry. */
    failures: t.number,
    state: t.keyof(states),
    /** The runner: the node and the process of the latest claim. */
    node: t.string,
    processId: t.number,
    /** The latest runners before this one, the newest first, each with its last run. They reveal runs that a partition has repeated. */
    predecessors: t.array(t.type({ processId: t.number, atMs: unixMs })),
  }),
  t.partial({
    /** The time of the next run, by the writer's expression. */
    nextMs: unixMs,
    /** The period before this run in which the writer's expression has no run. Another expression may have some. */
    gap: t.type({ fromMs: unixMs, untilMs: unixMs }),
    /** The writer's option `role`. It reveals two services that use one name. */
    role: t.string,
    error: t.string,
    /** When a node recorded the failure of the run. */
    failedAtMs: unixMs,
    /** The end of the backoff of a pending run whose last attempt has failed. */
    retryAtMs: unixMs,
    /** Present if a store has committed this record. */
    isStored: t.literal(true),
  }),
])

export type RunRecord = t.TypeOf<typeof runRecord>

export const hasEnded = ({ state }: RunRecord): boolean => states[state] >= states.failed

export const isRunning = ({ state }: RunRecord): boolean => states[state] < states.pending

/** The record of an attempt that has ended without an outcome. Any node may claim the run again. */
export const interrupted = (running: RunRecord, { isGraceful }: { readonly isGraceful: boolean }): RunRecord => ({
  ...running,
  state: 'pending',
  interruptions: running.interruptions + (isGraceful ? 0 : 1),
})

/** The record of a failed run that gets another attempt, and all its retries and interruptions again. */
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

/** Whether the writer of `next` knew of the latest run that has begun according to `last`. */
export const followsFrom = (next: RunRecord, last: RunRecord): boolean => {
  const hasBegun = last.state !== 'claimed' && last.attempt > 0
  const [run] = hasBegun ? predecessorsAfter(last) : last.predecessors
  if (run === undefined) return true
  // A run before the oldest predecessor may be known or not.
  return predecessorsAfter(next).some(
    ({ processId, atMs }, i) => (processId === run.processId || i === maxPredecessors - 1) && atMs >= run.atMs,
  )
}

/** The sort keys of records, the most significant first. A failure does not end a later attempt, but a success does. */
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

/** Positive if `a` is the later record, and negative if `b` is. Any record is later than none. */
export const compareRecords = (a: RunRecord, b: RunRecord | undefined): number => {
  if (b === undefined) return 1
  const decisive = criteria.find((of) => of(a) !== of(b))
  return decisive === undefined ? 0 : decisive(a) > decisive(b) ? 1 : -1
}

export const recordOf = (entry: MapEntry | undefined): RunRecord | undefined =>
  runRecord.is(entry?.value) ? entry.value : undefined

/** The two properties that the records of all releases have. Each is 0 if it is missing. */
export const envelopeOf = (entry: MapEntry | undefined): { readonly epoch: number; readonly format: number } => {
  const { epoch, format } = Object(entry?.value) as Record<string, unknown>
  return { epoch: typeof epoch === 'number' ? epoch : 0, format: typeof format === 'number' ? format : 0 }
}

/**
 * Orders entries by progress instead of time, so that a late write about an earlier run changes nothing. Within an epoch, a record that
 * this node cannot read wins over those that it can write.
 */
export const byProgress = (one: MapEntry, other: MapEntry): number => {
  const first = envelopeOf(one)
  const second = envelopeOf(other)
  const byEnvelope = first.epoch - second.epoch || first.format - second.format
  if (byEnvelope !== 0) return byEnvelope
  const a = recordOf(one)
  const b = recordOf(other)
  if (a === undefined || b === undefined) return Number(a === undefined) - Number(b === undefined)
  return compareRecords(a, b) || Number(a.isStored ?? false) - Number(b.isStored ?? false)
}

/** The public view of a record, or `undefined` if this release cannot read it. */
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
