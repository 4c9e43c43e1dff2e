// Stores one row per job: `id` is the record's key, `state` is the record, and `meta` has its expiry and last renewal.
import * as t from 'io-ts'
import { defer, map, type Observable, Subject, tap } from 'rxjs'
import { uptimeMsOf } from '../../lib/pure/clock.js'
import type { Namespace } from '../../gossip/index.js'
import { versionOf } from '../../gossip/for-features.js'
import { parseJson } from '../../lib/pure/json.js'
import { RetryableError, type StoreClient, valueOf } from '../storage/for-features.js'
import { isRunning, jobsFormat, nameOf, recordsName, runRecord, type RunRecord } from './record.js'

/** The contents of a row. */
export interface StoredRecord {
  readonly record: RunRecord
  /** In Unix ms, or `Infinity`. */
  readonly expiresAt: number
  /**
   * Identifies the lease's latest renewal by the row version that the renewal wrote. If a row is saved without this
   * field, it defaults to the row's new version on load, so that save counts as a renewal. A peer that re-saves the row
   * includes the field, so it doesn't extend the runner's lease.
   */
  readonly renewal?: number | undefined
}

/** A row as it was loaded. A job without a row has version 0. */
export interface JobRow {
  readonly key: string
  readonly version: number
  readonly stored: StoredRecord | undefined
}

const metaCodec = t.partial({ expiresAt: t.number, renewal: t.number })

/** Loads and saves job rows. Each stream emits once or fails with a `RetryableError`. */
export class JobRows {
  readonly #refusals = new Subject<{ readonly key: string; readonly message: string }>()
  /** Emits when we can't read a row or the database rejects its contents, just before the call fails. */
  readonly refusals$ = this.#refusals.asObservable()

  constructor(
    private readonly client: StoreClient,
    private readonly namespace: Namespace,
  ) {}

  load$(key: string): Observable<JobRow> {
    return this.client.load$(recordsName, [key]).pipe(
      map((reply) => {
        const { version = 0, state = null, meta = '{}' } = valueOf(reply).rows.get(key) ?? {}
        return { key, version, stored: state === null ? undefined : this.#decode(key, version, state, meta) }
      }),
    )
  }

  /**
   * Replaces the row using compare-and-set, and emits the uptime at which the write was sent. The runner
   * measures its lease from that moment, since peers may see the write and start counting before the reply arrives.
   */
  save$({ key, version: expectedVersion }: JobRow, { record, expiresAt, renewal }: StoredRecord): Observable<number> {
    return defer(() => {
      const sentMs = uptimeMsOf(this.namespace.clock())
      const version = this.client.nextVersion(expectedVersion)
      const meta = JSON.stringify({ ...(expiresAt < Infinity && { expiresAt }), renewal })
      const write = { id: key, expectedVersion, version, state: JSON.stringify(record), meta }
      return this.client.save$(recordsName, [write]).pipe(
        tap((reply) => {
          if (reply.kind !== 'store-failed' || !reply.isPermanent) return
          this.#refusals.next({
            key,
            message: `the database rejected the row for job "${nameOf(key)}": ${reply.reason}`,
          })
        }),
        map((reply) => {
          if (!valueOf(reply).has(key)) throw new RetryableError('the row has changed')
          return sentMs
        }),
      )
    })
  }

  #decode(key: string, version: number, stateJson: string, metaJson: string): StoredRecord {
    const record = parseJson(stateJson)
    const meta = parseJson(metaJson)
    if (runRecord.is(record) && metaCodec.is(meta)) {
      const { expiresAt = Infinity, renewal = version } = meta
      return { record, expiresAt, renewal: isRunning(record) ? renewal : undefined }
    }
    const subject = `the store's row for job "${nameOf(key)}" (type "${recordsName}", id "${key}")`
    const consequence = 'this node will keep the row but not run the job'
    const diagnostic = jobsFormat.diagnose({ subject, version: versionOf(record), consequence, key: nameOf(key) })
    this.namespace.report(diagnostic)
    this.#refusals.next({ key, message: diagnostic.message })
    throw new RetryableError('the row is unreadable')
  }
}
