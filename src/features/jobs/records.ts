import { isDeepStrictEqual } from 'node:util'
import { concatMap, defer, filter, map, merge, type Observable } from 'rxjs'
import { ValueError } from '../../lib/errors.js'
import { copyJson } from '../../lib/pure/json.js'
import { KeyedSubject } from '../../lib/pure/keyed-subject.js'
import { type Unreadable, versionOf } from '../../gossip/for-features.js'
import { slices$ } from '../common/slices.js'
import { type MapEntry, type MapReplica, maxDepth } from '../shared-map/for-features.js'
import type { ClusterClock } from '../common/cluster-clock.js'
import { envelopeOf, followsFrom, hasEnded, nameOf, recordOf, type RunRecord, statusOf } from './record.js'
import type { JobStatus } from './types.js'

/** Once a job is this far overdue, we assume it's no longer registered anywhere and expire its record. */
const abandonedAfterMs = 7 * 86_400_000

/** Our replica of all job records, keyed by `schedule:NAME` or `once:NAME`. */
export class Records {
  readonly statuses$: Observable<JobStatus>
  readonly #changes = new KeyedSubject<void>()

  constructor(
    private readonly replica: MapReplica,
    private readonly clock: ClusterClock,
  ) {
    replica.changes$.subscribe(({ entry, previous }) => {
      this.#detectConflict(entry, previous)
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
    // Current statuses are emitted in slices, over several turns. If a job changes before we reach it, `changed$` emits
    // the new status and the slice just repeats it.
    const current$ = defer(() => slices$(replica.table.entries(), replica.namespace.scheduler)).pipe(
      concatMap((entries) => entries.map(this.#statusOf)),
    )
    this.statuses$ = merge(current$, changed$).pipe(filter(Boolean))
  }

  /** Emits whenever the record changes or `touch` is called. */
  changesOf$(key: string): Observable<void> {
    return this.#changes.of$(key)
  }

  /** Makes the job reread its record, even though it hasn't changed. */
  touch(key: string): void {
    this.#changes.next(key)
  }

  /** The record, unless it has expired. */
  get(key: string): RunRecord | undefined {
    return this.#unlessExpired(this.replica.table.get(key))
  }

  /** The record, even if it has expired. */
  last(key: string): RunRecord | undefined {
    return recordOf(this.replica.table.get(key))
  }

  /** Returns the epoch to use if the job starts over. */
  nextEpoch(key: string): number {
    return envelopeOf(this.replica.table.get(key)).epoch + 1
  }

  /**
   * Describes an unexpired record that this release can't read. `get` returns `undefined` for these, so check this
   * before concluding that there's no record.
   */
  unreadable(key: string): Unreadable | undefined {
    const entry = this.replica.table.get(key)
    if (entry?.value === undefined || recordOf(entry) !== undefined || this.#hasExpired(entry)) return undefined
    const name = nameOf(key)
    const consequence = 'this node will keep the record but not run the job'
    return { subject: `the record for job "${name}"`, version: versionOf(entry.value), consequence, key: name }
  }

  /** Whether this process made the latest claim. */
  isOwn(key: string): boolean {
    return this.last(key)?.processId === this.replica.id
  }

  /** Returns the expiry for a record written now, in Unix ms. `keepMs` only applies to finished runs. */
  expiryOf(record: RunRecord, keepMs?: number): number {
    const nowMs = this.clock.nowMs()
    if (keepMs !== undefined && hasEnded(record)) return nowMs + keepMs
    return Math.max(nowMs, record.nextMs ?? 0, record.retryAtMs ?? 0) + abandonedAfterMs
  }

  /** Writes and replicates a record, unless we already have a newer one. */
  write(key: string, record: RunRecord, expiresAt: number): void {
    try {
      this.replica.write(key, copyJson(record, maxDepth), expiresAt, this.clock.nowMs())
    } catch (cause) {
      // Replace the map's advice to delete keys or raise `maxMapBytes`, since neither is possible for jobs.
      if (!(cause instanceof ValueError) || cause.limit?.name !== 'maxMapBytes') throw cause
      const advice = 'if you call "once" with a new name each time, set "keepMs" so that old records expire'
      const heapAdvice = 'with a heap under 2 GB, you can also raise --max-old-space-size'
      throw new ValueError(
        `job records have reached their ${cause.limit.max / 2 ** 20} MiB limit; ${advice}; ${heapAdvice}`,
      )
    }
  }

  /**
   * Detects a record that was written on the other side of a partition, by a node that didn't know about the run in our
   * previous record.
   */
  #detectConflict(entry: MapEntry, previous: MapEntry | undefined): void {
    const { key } = entry
    const next = recordOf(entry)
    const last = this.#unlessExpired(previous)
    if (next === undefined || last === undefined) return
    if (next.epoch > last.epoch) {
      // To an isolated node with a slow clock, a valid record looks future-dated, so that node resets it to an earlier
      // time in a new epoch. Undo the reset by writing the valid record again with an even higher epoch.
      const isValid = next.atMs < last.atMs && !this.clock.isInFuture(last.atMs)
      if (isValid) this.write(key, { ...last, epoch: next.epoch + 1 }, this.expiryOf(last))
      return
    }
    if (followsFrom(next, last)) return
    const message = `${next.node} and ${last.node} both ran job "${nameOf(key)}" independently, so runs were probably repeated during a network partition; use a "store" to prevent this`
    this.replica.namespace.report({ kind: 'job-repeated', key: nameOf(key), message })
  }

  /** Uses the absolute expiry time rather than the TTL, since all nodes that run jobs follow the cluster clock. */
  #hasExpired(entry: MapEntry | undefined): boolean {
    return entry?.expiresAt !== undefined && entry.expiresAt <= this.clock.nowMs()
  }

  #unlessExpired(entry: MapEntry | undefined): RunRecord | undefined {
    return this.#hasExpired(entry) ? undefined : recordOf(entry)
  }

  readonly #statusOf = (entry: MapEntry | undefined): JobStatus | undefined =>
    entry && statusOf(entry.key, this.#unlessExpired(entry))
}
