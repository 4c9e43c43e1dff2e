import { distinctUntilChanged, ignoreElements, interval, map, type Observable, Subject, switchMap, tap } from 'rxjs'
import * as t from 'io-ts'
import { defaults } from '../api/options/config.js'
import { deepFreeze, isWithinDepth } from '../core/lib/json.js'
import type { Json, Namespace } from '../index.js'
import { fnv, mixed } from '../lib/hash.js'
import { slices$ } from '../lib/slices.js'

/** The latest write of a key. */
export interface Entry {
  readonly key: string
  /** Unix time in microseconds, and higher than the stamp of the entry that the writer replaced: a hybrid logical clock per key. */
  readonly stamp: number
  readonly writerId: number
  /** A deletion has none. */
  readonly value?: Json
  /** From this Unix ms on, the entry is dead. A deletion is dead from its stamp on. */
  readonly expiresAt?: number
}

export const { maxDepth } = defaults.limits

/** The work of one turn of the event loop, and the size of one message. */
export const sliceBytes = 128 * 1024

/** An entry as it travels and as a file holds it. Names would be a third of a small entry. */
type Row = readonly [key: string, stamp: number, writerId: number, value?: Json | undefined, expiresAt?: number]

const isCount = (json: unknown): boolean => Number.isSafeInteger(json) && (json as number) >= 0

const isRow = (json: unknown): json is Row => {
  if (!Array.isArray(json)) return false
  const [key, stamp, writerId, value, expiresAt = 0] = json as unknown[]
  return typeof key === 'string' && [stamp, writerId, expiresAt].every(isCount) && isWithinDepth(value, maxDepth)
}

export const entryOf = (...[key, stamp, writerId, value, expiresAt = Infinity]: Row): Entry => {
  if (value === undefined) return { key, stamp, writerId, expiresAt: Math.floor(stamp / 1000) }
  return expiresAt === Infinity ? { key, stamp, writerId, value } : { key, stamp, writerId, value, expiresAt }
}

const rowOf = ({ key, stamp, writerId, value, expiresAt }: Entry): Row => {
  if (value === undefined) return [key, stamp, writerId]
  return expiresAt === undefined ? [key, stamp, writerId, value] : [key, stamp, writerId, value, expiresAt]
}

/** `undefined` unless the JSON is a list of rows. */
export const entriesOf = (json: unknown): Entry[] | undefined =>
  Array.isArray(json) && json.every(isRow) ? json.map((row) => entryOf(...row)) : undefined

export const entriesCodec = new t.Type<readonly Entry[], readonly Row[]>(
  'a list of entries',
  (entries): entries is Entry[] => Array.isArray(entries),
  (json, context) => {
    const entries = entriesOf(json)
    return entries === undefined ? t.failure(json, context) : t.success(entries)
  },
  (entries) => entries.map(rowOf),
)

export const textOf = (entries: readonly Entry[]): string => JSON.stringify(entries.map(rowOf))

/** `undefined` if the entry is a deletion or has expired. */
export const valueAt = (entry: Entry | undefined, wallMs: number): Json | undefined =>
  (entry?.expiresAt ?? Infinity) > wallMs ? entry?.value : undefined

export const bytesOf = (entry: Entry | undefined): number =>
  entry ? Buffer.byteLength(JSON.stringify(rowOf(entry))) : 0

/** Takes entries until they fill a slice. The others stay in the iterator. */
export const takeSlice = (entries: Iterator<Entry, unknown>): Entry[] => {
  const slice: Entry[] = []
  for (let bytes = 0, next; bytes < sliceBytes && (next = entries.next()).done !== true; bytes += bytesOf(next.value))
    slice.push(next.value)
  return slice
}

const bucketCount = 1024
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

/** Positive if `a` wins. It must be the same on all nodes. For 0, the last write wins. */
export type Order = (a: Entry, b: Entry) => number

/** The entries in buckets, with a hash for each bucket. Two holders compare these hashes to find the entries in which they differ. */
export class Store {
  /** Four bytes for each bucket: the sum of the hashes of its entries. */
  readonly hashes = Buffer.alloc(4 * bucketCount)
  root = 0
  bytes = 0
  /** The latest death that this store has forgotten, or the store from which it was copied. */
  forgottenMs = 0
  readonly #buckets = new Array<Map<string, Entry> | undefined>(bucketCount)
  readonly #horizonsMs: number[]
  readonly #changes = new Subject<Readonly<{ entry: Entry; previous: Entry | undefined; isFromFile: boolean }>>()
  readonly changes$ = this.#changes.asObservable()

  constructor(
    wallMs: number,
    private readonly order?: Order,
  ) {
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

  wins(entry: Entry, current: Entry): boolean {
    return (this.order?.(entry, current) || entry.stamp - current.stamp || entry.writerId - current.writerId) > 0
  }

  /** Takes an entry if it wins. Returns the entry that its key has then. */
  put(entry: Entry, isFromFile = false): Entry {
    const bucket = bucketOf(entry.key)
    const entries = (this.#buckets[bucket] ??= new Map<string, Entry>())
    const [previous, horizonMs = 0] = [entries.get(entry.key), this.#horizonsMs[bucket]]
    if (previous !== undefined && !this.wins(entry, previous)) return previous
    deepFreeze(entry.value ?? null)
    entries.set(entry.key, entry)
    this.bytes += bytesOf(entry) - bytesOf(previous)
    this.#addHash(bucket, hashOf(entry, horizonMs) - hashOf(previous, horizonMs))
    this.#changes.next({ entry, previous, isFromFile })
    return entries.get(entry.key) ?? entry
  }

  /** Follows the wall clock with the horizon, also backwards. A node forgets entries behind it without asking, as they are in no hash. */
  ageing$({ clock, scheduler }: Pick<Namespace, 'clock' | 'scheduler'>): Observable<never> {
    const sweep$ = (horizonMs: number): Observable<unknown> =>
      slices$(buckets, scheduler, bucketsPerTurn).pipe(
        tap((part) => part.forEach((bucket) => this.#age(bucket, horizonMs))),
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
