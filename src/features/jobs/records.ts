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

/** A record expires when its job has been due for this long, because then no node has the job any more. */
const abandonedAfterMs = 7 * 86_400_000

/** This node's replica of the records of all jobs, under the keys `schedule:NAME` and `once:NAME`. */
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
    // A change may overtake the slice with its job. That slice then repeats the new status.
    const current$ = defer(() => slices$(replica.table.entries(), replica.namespace.scheduler)).pipe(
      concatMap((entries) => entries.map(this.#statusOf)),
    )
    this.statuses$ = merge(current$, changed$).pipe(filter(Boolean))
  }

  /** Emits after each change of the record, and after `touch`. */
  changesOf$(key: string): Observable<void> {
    return this.#changes.of$(key)
  }

  /** Makes the job of this key read its record again, although the record has not changed. */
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

  /** When a record that is written now expires, in Unix ms. `keepMs` applies once the run has ended. */
  expiryOf(record: RunRecord, keepMs?: number): number {
    const nowMs = this.clock.nowMs()
    if (keepMs !== undefined && hasEnded(record)) return nowMs + keepMs
    return Math.max(nowMs, record.nextMs ?? 0, record.retryAtMs ?? 0) + abandonedAfterMs
  }

  /** Sends a record to all nodes. It does nothing if this node has a later one. */
  write(key: string, record: RunRecord, expiresAt: number): void {
    try {
      this.replica.write(key, copyJson(record, maxDepth), expiresAt, this.clock.nowMs())
    } catch (cause) {
      // The map advises to delete keys or to raise its option, and jobs offer neither.
      if (!(cause instanceof ValueError) || cause.limit?.name !== 'maxMapBytes') throw cause
      const advice = 'if you call "once" with ever new names, set "keepMs", or their records never expire'
      throw new ValueError(`the records of all jobs have filled their ${cause.limit.max / 2 ** 20} MiB; ${advice}`)
    }
  }

  /** Notices a record from the other side of a partition, whose writer did not know of the run that it replaces. */
  #detectConflict(entry: MapEntry, previous: MapEntry | undefined): void {
    const { key } = entry
    const next = recordOf(entry)
    const last = this.#unlessExpired(previous)
    if (next === undefined || last === undefined) return
    if (next.epoch > last.epoch) {
      // A node that was alone with a slow clock may have reset a valid record, so this node restores it.
      const isValid = next.atMs < last.atMs && !this.clock.isInFuture(last.atMs)
      if (isValid) this.write(key, { ...last, epoch: next.epoch + 1 }, this.expiryOf(last))
      return
    }
    if (followsFrom(next, last)) return
    const message = `${next.node} and ${last.node} have run the job "${nameOf(key)}" without knowing of each other, so runs were probably repeated while the cluster was split; a "store" prevents that`
    this.replica.namespace.report({ kind: 'job-repeated', key: nameOf(key), message })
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
