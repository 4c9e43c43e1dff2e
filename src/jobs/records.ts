import * as t from 'io-ts'
import { isDeepStrictEqual } from 'node:util'
import { concatMap, defer, filter, map, merge, type Observable } from 'rxjs'
import { copyJson } from '../core/lib/json.js'
import { KeyedSubject } from '../core/lib/keyed-subject.js'
import { Format, type Unreadable, versionOf } from '../lib/format.js'
import { slices$ } from '../lib/slices.js'
import type { MapReplica } from '../shared-map/replica.js'
import { type MapEntry, maxDepth } from '../shared-map/entries.js'
import type { ClusterClock } from './cluster-clock.js'
import type { JobStatus } from './types.js'

/** A record expires when its job has been due for this long, because then no node has the job any more. */
const abandonedAfterMs = 7 * 86_400_000
const maxPredecessors = 5

export const jobsFormat = new Format('jobs', 1)

const unixMs = t.refinement(t.number, (ms) => !Number.isNaN(new Date(ms).getTime()), 'Unix ms')

/** In their order. A `released` run has not ended, and waits for the next claim. */
const states = { claimed: 0, started: 1, released: 2, failed: 3, completed: 4 }

const runRecord = t.intersection([
  t.type({
    format: t.literal(jobsFormat.version),
    /** Rises when a job starts over, because its record has expired or lay in the future. All releases have it. */
    epoch: t.number,
    /** The scheduled time; 0 for `once`. */
    atMs: unixMs,
    /** Counts the claims of this run. 0 in the first record of a schedule, which only marks the time of its registration. */
    round: t.number,
    attempt: t.number,
    /** The attempts that count towards `maxAttempts`. */
    interruptions: t.number,
    state: t.keyof(states),
    node: t.string,
    processId: t.number,
    /** The latest processes whose claims have preceded this one, each with its latest `atMs`. The newest comes first. */
    predecessors: t.array(t.type({ processId: t.number, atMs: unixMs })),
  }),
  t.partial({
    /** The following time by the expression of the writer. */
    nextMs: unixMs,
    /** From the previous run to the time after it by the expression of the writer. Another expression may have times in between. */
    gap: t.type({ fromMs: unixMs, untilMs: unixMs }),
    error: t.string,
  }),
])

export type RunRecord = t.TypeOf<typeof runRecord>

export const hasEnded = ({ state }: RunRecord): boolean => states[state] >= states.failed

/** The `predecessors` of a claim that follows this record. */
export const lineageOf = ({ round, processId, atMs, predecessors }: RunRecord): RunRecord['predecessors'] => {
  if (round === 0) return []
  const others = predecessors.filter((predecessor) => predecessor.processId !== processId)
  return [{ processId, atMs }, ...others].slice(0, maxPredecessors)
}

/** Whether the writer of `next` knew of the latest run that has begun according to `last`. */
const followsFrom = (next: RunRecord, last: RunRecord): boolean => {
  const hasBegun = last.state !== 'claimed' && last.attempt > 0
  const [run] = hasBegun ? lineageOf(last) : last.predecessors
  if (run === undefined) return true
  // A run before the oldest predecessor may be known or not.
  return lineageOf(next).some(
    ({ processId, atMs }, i) => (processId === run.processId || i === maxPredecessors - 1) && atMs >= run.atMs,
  )
}

/** What decides between two records of one epoch, in this order. A failure does not end a later attempt, but a success does. */
const criteria: readonly ((record: RunRecord) => number | string | boolean)[] = [
  ({ round }) => round > 0,
  ({ atMs }) => atMs,
  ({ state }) => state === 'completed',
  ({ round }) => round,
  ({ state }) => states[state],
  ({ node }) => node,
  ({ processId }) => processId,
]

const recordOf = (entry: MapEntry | undefined) => (runRecord.is(entry?.value) ? entry.value : undefined)

/** The two properties that the records of all releases have. Each is 0 if it is missing. */
const envelopeOf = (entry: MapEntry | undefined): { readonly epoch: number; readonly format: number } => {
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
  const decisive = criteria.find((of) => of(a) !== of(b))
  return decisive === undefined ? 0 : decisive(a) > decisive(b) ? 1 : -1
}

/** One record for each job, under the key `schedule:NAME` or `once:NAME`. Every node with jobs holds all of them. */
export class Records {
  readonly statuses$: Observable<JobStatus>
  readonly #changes = new KeyedSubject<void>()

  constructor(
    private readonly replica: MapReplica,
    private readonly clock: ClusterClock,
  ) {
    replica.changes$.subscribe(({ entry, previous }) => {
      this.#checkSuccession(entry, previous)
      this.touch(entry.key)
    })
    const changed$ = replica.changes$.pipe(
      map(({ entry, previous }) => ({
        now: this.#statusOf(replica.table.get(entry.key)),
        before: this.#statusOf(previous),
      })),
      filter(({ now, before }) => !isDeepStrictEqual(now, before)),
      map(({ now }) => now),
    )
    // A change may overtake the slice with its job. That slice then repeats the new status.
    const current$ = defer(() => slices$(replica.table.entries(), replica.space.scheduler)).pipe(
      concatMap((entries) => entries.map(this.#statusOf)),
    )
    this.statuses$ = merge(current$, changed$).pipe(filter(Boolean))
  }

  /** Emits after each change of the record, and after `touch`. */
  changesOf$(key: string): Observable<void> {
    return this.#changes.of$(key)
  }

  /** Makes the job of this key look at its record again, although that has not changed. */
  touch(key: string): void {
    this.#changes.next(key)
  }

  /** The record, unless it has expired. */
  get(key: string): RunRecord | undefined {
    return this.#unlessExpired(this.replica.table.get(key))
  }

  /** Also a record that has expired. */
  last(key: string): RunRecord | undefined {
    return recordOf(this.replica.table.get(key))
  }

  /** The epoch in which a job starts over. */
  nextEpoch(key: string): number {
    return envelopeOf(this.replica.table.get(key)).epoch + 1
  }

  /** Describes a record that this release cannot read, until it expires. Ask this before you take `undefined` from `get` for no record. */
  unreadable(key: string): Unreadable | undefined {
    const entry = this.replica.table.get(key)
    if (entry?.value === undefined || recordOf(entry) !== undefined || this.#hasExpired(entry)) return undefined
    const name = nameOf(key)
    const consequence = 'this node keeps the record, and does not run the job'
    return { subject: `the record of the job "${name}"`, version: versionOf(entry.value), consequence, key: name }
  }

  /** Whether the latest claim is of this process. */
  isOwn(key: string): boolean {
    return this.last(key)?.processId === this.replica.id
  }

  /** Does nothing if the cluster is further already. `keepMs` applies once the run has ended. */
  write(key: string, value: RunRecord, keepMs?: number): void {
    const nowMs = this.clock.nowMs()
    const abandonedAt = Math.max(nowMs, value.nextMs ?? 0) + abandonedAfterMs
    const expiresAt = keepMs !== undefined && hasEnded(value) ? nowMs + keepMs : abandonedAt
    this.replica.write(key, copyJson(value, maxDepth), expiresAt, nowMs)
  }

  /** Notices a record from the other side of a partition, whose writer did not know of the run that it replaces. */
  #checkSuccession(entry: MapEntry, previous: MapEntry | undefined): void {
    const { key } = entry
    const next = recordOf(entry)
    const last = this.#unlessExpired(previous)
    if (next === undefined || last === undefined) return
    if (next.epoch > last.epoch) {
      // A node that was alone with a slow clock may have set aside a valid record.
      const isValid = next.atMs < last.atMs && !this.clock.isInFuture(last.atMs)
      if (isValid) this.write(key, { ...last, epoch: next.epoch + 1 })
      return
    }
    if (followsFrom(next, last)) return
    const message = `${next.node} and ${last.node} have run the job "${nameOf(key)}" without knowing of each other, so runs were probably repeated while the cluster was split; a "lock" prevents that`
    this.replica.space.report({ kind: 'job-repeated', key: nameOf(key), message })
  }

  /** A record expires at a date, like the runs of a schedule, because all nodes with jobs follow the clock of the cluster. */
  #hasExpired(entry: MapEntry | undefined): boolean {
    return entry?.expiresAt !== undefined && entry.expiresAt <= this.clock.nowMs()
  }

  #unlessExpired(entry: MapEntry | undefined): RunRecord | undefined {
    return this.#hasExpired(entry) ? undefined : recordOf(entry)
  }

  readonly #statusOf = (entry: MapEntry | undefined): JobStatus | undefined =>
    entry && statusOf(entry.key, this.#unlessExpired(entry))
}

export const recordsName = 'grapevine-rx:jobs'

/** `undefined` if the value is no record. */
export const statusOf = (key: string, record: unknown): JobStatus | undefined => {
  if (!runRecord.is(record)) return undefined
  const { atMs, attempt, node, state, error, nextMs } = record
  const kind = key.startsWith('once:') ? 'once' : 'schedule'
  const scheduledAt = kind === 'once' ? undefined : new Date(atMs)
  const shown = state === 'failed' || state === 'completed' ? state : 'running'
  const lastRun = attempt === 0 ? undefined : ({ scheduledAt, attempt, node, state: shown, error } as const)
  return { name: nameOf(key), kind, lastRun, nextRunAt: nextMs === undefined ? undefined : new Date(nextMs) }
}

const nameOf = (key: string): string => key.slice(key.indexOf(':') + 1)
