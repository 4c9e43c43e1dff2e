import * as t from 'io-ts'
import { concat, defer, filter, map, type Observable } from 'rxjs'
import type { Gossip } from '../index.js'
import { messageOf, show } from '../lib/show.js'
import { createSharedMap, type SharedMap } from '../shared-map/index.js'
import type { Timetable } from './timetable.js'
import type { JobStatus } from './types.js'

const unixMs = t.refinement(t.number, (ms) => !Number.isNaN(new Date(ms).getTime()), 'Unix ms')

const runRecord = t.intersection([
  t.type({
    /** The scheduled time; 0 for `once`. */
    atMs: unixMs,
    /** 0 in the first record of a schedule, which only marks the time of its registration. */
    attempt: t.number,
    node: t.string,
    state: t.keyof({ open: null, failed: null, completed: null }),
  }),
  t.partial({
    /** The following time by the expression of the writer. */
    nextMs: unixMs,
    keepMs: t.number,
    error: t.string,
  }),
])

/** The latest run of a job. */
export type RunRecord = t.TypeOf<typeof runRecord>

/** One record for each job. They are in a shared map, so that a deploy does not lose them. */
export type Records = SharedMap<Record<string, RunRecord>>

/**
 * The shared map prefers the latest write, which after a pause or a partition may be about an earlier run. Each node that had a better
 * record then restores it, so that no run is repeated.
 */
export const createRecords = <V extends object>(gossip: Gossip<V>, file: string | undefined): Records => {
  const records = createSharedMap(gossip, 'grapevine-rx:jobs', { schema: runRecord, file })
  records.changes$.subscribe(({ key, value, previous }) => {
    if (value === undefined || previous === undefined || !isAhead(previous, value)) return
    try {
      store(records, key, previous)
    } catch (cause) {
      const message = `this node cannot restore the record of ${show(key)}, so a run may be repeated: ${messageOf(cause)}`
      gossip.namespace('jobs').report({ kind: 'job-failed', message })
    }
  })
  return records
}

/** The status of each job, and then each change. */
export const statusesOf$ = (records: Records): Observable<JobStatus> => {
  const changes$ = records.changes$.pipe(
    filter((change) => change.kind === 'set'),
    map(({ key, value }) => statusOf(key, value)),
  )
  const current$ = defer(() => Array.from(records.entries(), ([key, record]) => statusOf(key, record)))
  return concat(current$, changes$)
}

/** A key is `schedule:NAME` or `once:NAME`. */
const statusOf = (key: string, { atMs, attempt, node, state, error, nextMs }: RunRecord): JobStatus => {
  const kind = key.startsWith('once:') ? 'once' : 'schedule'
  const scheduledAt = kind === 'once' ? undefined : new Date(atMs)
  return {
    name: key.slice(kind.length + 1),
    kind,
    lastRun:
      attempt === 0 ? undefined : { scheduledAt, attempt, node, state: state === 'open' ? 'running' : state, error },
    nextRunAt: nextMs === undefined ? undefined : new Date(nextMs),
  }
}

/** How far the cluster has come with one job. */
export class Progress {
  /** @param timetable `undefined` for `once`. */
  constructor(
    private readonly records: Records,
    private readonly key: string,
    private readonly timetable: Timetable | undefined,
    readonly registeredMs: number,
  ) {}

  get latest(): RunRecord | undefined {
    return this.records.get(this.key)
  }

  /** The scheduled time of the first run that has not ended, or `Infinity`. */
  get dueMs(): number {
    const { latest, timetable, registeredMs } = this
    if (latest?.state === 'open') return latest.atMs
    if (timetable === undefined) return latest === undefined ? 0 : Infinity
    if (latest === undefined) return timetable.after(registeredMs)
    // If a deploy has changed the expression, its times before the deploy are not missed runs.
    return timetable.after(Math.max(latest.atMs, Math.min(registeredMs, (latest.nextMs ?? Infinity) - 1)))
  }

  /** Whether another node has taken over the attempt of this record, or has ended its run. */
  isPast(record: RunRecord): boolean {
    const { latest } = this
    return latest !== undefined && isAhead(latest, record)
  }

  /** Writes the first record of a schedule. Without it, a node that starts after the first run was due would not know of that run. */
  begin(node: string): void {
    if (this.timetable === undefined || this.latest !== undefined) return
    this.write({ atMs: this.registeredMs, attempt: 0, node, state: 'completed' })
  }

  /** Does nothing if the cluster is further already. */
  write(record: RunRecord, keepMs = Infinity): void {
    if (this.isPast(record)) return
    const nextMs = this.timetable?.after(record.atMs) ?? Infinity
    store(this.records, this.key, {
      ...record,
      ...(nextMs < Infinity && { nextMs }),
      ...(keepMs < Infinity && { keepMs }),
    })
  }
}

const store = (records: Records, key: string, record: RunRecord): void =>
  records.set(key, record, { ttlMs: record.keepMs })

/** What decides between two records, in this order. A failure does not end a later attempt, but a success does. */
const criteria: readonly ((record: RunRecord) => number | string | boolean)[] = [
  ({ attempt }) => attempt > 0,
  ({ atMs }) => atMs,
  ({ state }) => state === 'completed',
  ({ attempt }) => attempt,
  ({ state }) => state === 'failed',
  ({ node }) => node,
]

const isAhead = (a: RunRecord, b: RunRecord): boolean => {
  const decisive = criteria.find((of) => of(a) !== of(b))
  return decisive !== undefined && decisive(a) > decisive(b)
}
