// The owner's side of a rate limit. Keys are hashed into buckets of counters, and each bucket is an entity with one command.
import { hash as digestOf } from 'node:crypto'
import * as t from 'io-ts'
import type { Entities } from '../../entities/index.js'
import { Format } from '../../lib/format.js'
import {
  type CounterCommand,
  type Counter,
  type CounterSnapshot,
  readAt,
  type Reading,
  type Algorithm,
} from './algorithm.js'

export const rateLimitFormat = new Format('rate-limit', 1)

/*
 * An entity is a bucket of counters, not a single one. So the memory has a fixed bound, however many keys arrive and however long their
 * windows are. A full bucket refuses new keys: if it dropped old ones, a flood of keys would lift the limit of a client.
 */
const bucketCount = 16_384
const maxCountersPerBucket = 32
/** A merge has room for the full buckets of two sides. */
const maxCountersAfterMerge = 2 * maxCountersPerBucket
/** A counter stays this long after its end, so that hits which are reported late do not count in the next window. */
const graceMs = 2000

/** Where the counter of a key lives. */
export interface CounterAddress {
  /** The id of the entity. */
  readonly bucket: string
  /** Identifies the key within the bucket. */
  readonly hash: string
}

export const addressOf = (key: string): CounterAddress => {
  const digest = digestOf('sha256', key, 'buffer')
  return { bucket: String(digest.readUInt16BE() % bucketCount), hash: digest.toString('base64', 2, 14) }
}

/** A counter in a bucket. Its `takenAtMs` is on the wall clock of the owner. */
interface BucketEntry<S> extends CounterSnapshot<S> {
  readonly hash: string
}

/** The state of an entity. */
export interface Bucket<S> {
  readonly format: number
  /** A list, because V8 is slow with objects whose keys all differ. */
  readonly counters: readonly BucketEntry<S>[]
}

export const emptyBucket: Bucket<never> = { format: rateLimitFormat.version, counters: [] }

/** Hits that a node has counted locally. A window that began with them would end in `remainingMs`. */
export interface HitReport {
  readonly hits: number
  readonly remainingMs: number
}

/** The input of a bucket's command. The owner applies the reports, and then the command of a request that waits, if there is one. */
export interface CounterUpdate<C> {
  readonly format: number
  readonly hash: string
  readonly windowMs: number
  readonly reports: readonly HitReport[]
  readonly command?: C | undefined
}

/** The fields of an update that are the same for all algorithms. */
const commonFields = t.type({
  hash: t.string,
  windowMs: t.number,
  reports: t.array(t.type({ hits: t.number, remainingMs: t.number })),
})

interface UpdateResult<S> {
  readonly state: Bucket<S>
  readonly reply: Reading<S>
}

export type Buckets<S, C> = Entities<
  Bucket<S>,
  { update: (bucket: Bucket<S>, update: CounterUpdate<C>) => UpdateResult<S> }
>

export const withReports = <S extends Counter, C extends CounterCommand>(
  algorithm: Algorithm<S, C>,
  { counter, nowMs }: Reading<S>,
  { reports, windowMs }: Pick<CounterUpdate<C>, 'reports' | 'windowMs'>,
): S =>
  reports.reduce(
    (sum, { hits, remainingMs }) => algorithm.add(sum, { hits, endsMs: nowMs + remainingMs }, windowMs, nowMs),
    counter,
  )

const checkFormat = (subject: string, version: number): void => {
  if (version === rateLimitFormat.version) return
  throw new Error(rateLimitFormat.explain({ subject, version, consequence: 'its owner does not count the request' }))
}

/** Drops the counters that ended `slackMs` ago or earlier. If the wall clock was set back, the others continue from its new time. */
const unexpired = <S extends Counter>(
  entries: readonly BucketEntry<S>[],
  wallMs: number,
  slackMs: number,
): BucketEntry<S>[] =>
  entries
    .filter((entry) => readAt(entry, wallMs).nowMs < entry.counter.endsMs + slackMs)
    .map((entry) => (entry.takenAtMs > wallMs ? { ...entry, takenAtMs: wallMs } : entry))

/** The one command of a bucket. It throws if the bucket is full, or if the bucket or the update has another format. */
export const applyUpdate = <S extends Counter, C extends CounterCommand>(
  algorithm: Algorithm<S, C>,
  bucket: Bucket<S>,
  update: CounterUpdate<C>,
  wallMs: number,
): UpdateResult<S> => {
  checkFormat('a bucket of counters', bucket.format)
  checkFormat('the update of a counter', update.format)
  const { hash, command } = update
  const isValid = commonFields.is(update) && (command === undefined || algorithm.isCommand(command))
  if (!isValid) throw new Error('the update of a counter is malformed, so its owner does not count the request')
  const recent = unexpired(bucket.counters, wallMs, graceMs)
  const existing = recent.find((entry) => entry.hash === hash)
  let others = recent.filter((entry) => entry !== existing)
  if (others.length >= maxCountersPerBucket) others = unexpired(others, wallMs, 0)
  if (existing === undefined && others.length >= maxCountersPerBucket)
    throw new Error('the cluster has no room for the counter of another key')

  const before = existing === undefined ? { counter: algorithm.empty, nowMs: 0 } : readAt(existing, wallMs)
  const { nowMs } = before
  const reported = withReports(algorithm, before, update)
  const counter = command === undefined ? reported : algorithm.step(reported, command, nowMs)
  const counters = [...others, { hash, counter, nowMs, takenAtMs: wallMs }]
  return { state: { format: bucket.format, counters }, reply: { counter, nowMs } }
}

/** Merges the buckets of two sides of a partition counter by counter. If either has another format, the winner stays as it is. */
export const mergeBuckets = <S extends Counter, C extends CounterCommand>(
  algorithm: Algorithm<S, C>,
  winner: Bucket<S>,
  loser: Bucket<S>,
  wallMs: number,
): Bucket<S> => {
  if ([winner, loser].some(({ format }) => format !== rateLimitFormat.version)) return winner
  const readings = new Map<string, Reading<S>>()
  for (const entry of unexpired([...winner.counters, ...loser.counters], wallMs, 0)) {
    const held = readings.get(entry.hash)
    const reading = readAt(entry, wallMs)
    readings.set(entry.hash, held === undefined ? reading : algorithm.merge(held, reading))
  }
  const counters = [...readings].map(([hash, reading]) => ({ hash, ...reading, takenAtMs: wallMs }))
  return { format: winner.format, counters: counters.slice(0, maxCountersAfterMerge) }
}
