import { distinctUntilChanged, ignoreElements, interval, map, type Observable, switchMap, take, tap } from 'rxjs'
import type { Namespace } from '../index.js'
import { fnv, mixed } from '../lib/hash.js'
import { bytesOf, type Entry } from './entry.js'

export const bucketCount = 1024
export const buckets: readonly number[] = Array.from({ length: bucketCount }, (_, bucket) => bucket)
const bucketsPerTurn = 64

/** A dead entry is in the hashes for this long, so that it reaches all holders. */
const keepDeadMs = 3_600_000
/** After that, a bucket keeps this many deletions and as many expired entries, unless they are large. They win over old files. */
const keptPerBucket = 10
const maxKeptBytes = 4096

export const bucketOf = (key: string): number => mixed(fnv(key)) % bucketCount

/** Older deaths are in no hash. The horizon moves by whole minutes, so that nodes with about the same time have the same hashes. */
const horizonAt = (wallMs: number): number => wallMs - (wallMs % 60_000) - keepDeadMs

const isOld = ({ expiresAt = Infinity }: Entry, horizonMs: number): boolean => expiresAt <= horizonMs

const hashOf = (entry: Entry | undefined, horizonMs: number): number =>
  entry === undefined || isOld(entry, horizonMs) ? 0 : mixed(fnv(`${entry.stamp} ${entry.writerId} ${entry.key}`))

/** The entries in buckets, with a hash for each bucket. Two holders compare these hashes to find the entries in which they differ. */
export class Store {
  /** Four bytes for each bucket: the sum of the hashes of its entries. */
  readonly hashes = Buffer.alloc(4 * bucketCount)
  /** The sum of all hashes. */
  root = 0
  bytes = 0
  /** The latest death that this store has forgotten, or the store from which it was copied. */
  forgottenMs = 0
  readonly #buckets = new Array<Map<string, Entry> | undefined>(bucketCount)
  readonly #horizonsMs: number[]

  constructor(wallMs: number) {
    this.#horizonsMs = new Array<number>(bucketCount).fill(horizonAt(wallMs))
  }

  get(key: string): Entry | undefined {
    return this.#buckets[bucketOf(key)]?.get(key)
  }

  entriesIn(bucket: number): Entry[] {
    return [...(this.#buckets[bucket]?.values() ?? [])]
  }

  *entries(): Generator<Entry> {
    for (const entries of this.#buckets) yield* entries?.values() ?? []
  }

  hash(bucket: number): number {
    return this.hashes.readInt32LE(4 * bucket)
  }

  put(entry: Entry): void {
    const bucket = bucketOf(entry.key)
    const entries = (this.#buckets[bucket] ??= new Map<string, Entry>())
    const [replaced, horizonMs = 0] = [entries.get(entry.key), this.#horizonsMs[bucket]]
    entries.set(entry.key, entry)
    this.bytes += bytesOf(entry) - bytesOf(replaced)
    this.#addHash(bucket, hashOf(entry, horizonMs) - hashOf(replaced, horizonMs))
  }

  /** Follows the wall clock with the horizon, also backwards. A node forgets entries behind it without asking, as they are in no hash. */
  ageing$({ clock, scheduler }: Pick<Namespace, 'clock' | 'scheduler'>): Observable<never> {
    const sweep$ = (horizonMs: number): Observable<unknown> =>
      interval(0, scheduler).pipe(
        take(bucketCount / bucketsPerTurn),
        tap((turn) =>
          buckets
            .slice(turn * bucketsPerTurn, (turn + 1) * bucketsPerTurn)
            .forEach((bucket) => this.#age(bucket, horizonMs)),
        ),
      )
    return interval(1000, scheduler).pipe(
      map(() => horizonAt(clock().wallMs)),
      distinctUntilChanged(),
      switchMap(sweep$),
      ignoreElements(),
    )
  }

  #age(bucket: number, horizonMs: number): void {
    const beforeMs = this.#horizonsMs[bucket] ?? 0
    this.#horizonsMs[bucket] = horizonMs
    const dead = this.entriesIn(bucket).filter((entry) => isOld(entry, Math.max(beforeMs, horizonMs)))
    const room = { deleted: keptPerBucket, expired: keptPerBucket }
    for (const entry of dead.sort((a, b) => (b.expiresAt ?? 0) - (a.expiresAt ?? 0))) {
      this.#addHash(bucket, hashOf(entry, horizonMs) - hashOf(entry, beforeMs))
      if (!isOld(entry, horizonMs)) continue
      if (bytesOf(entry) <= maxKeptBytes && room[entry.value === undefined ? 'deleted' : 'expired']-- > 0) continue
      this.#buckets[bucket]?.delete(entry.key)
      this.bytes -= bytesOf(entry)
      this.forgottenMs = Math.max(this.forgottenMs, entry.expiresAt ?? 0)
    }
  }

  #addHash(bucket: number, change: number): void {
    this.hashes.writeInt32LE((this.hash(bucket) + change) | 0, 4 * bucket)
    this.root = (this.root + change) | 0
  }
}
