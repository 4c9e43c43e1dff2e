// The owner's side of a rate limit: where a counter lives, and what a node sends to it.
import { hash as digestOf } from 'node:crypto'
import type { Entities } from '../../entities/index.js'
import { Format } from '../../lib/format.js'
import { type Command, type Counter, type Kept, readAt, type Reading, type Rules } from './rules.js'

export const rateLimitFormat = new Format('rate-limit', 1)

/*
 * An entity is a bucket of counters, not a single one. So the memory has a fixed bound, however many keys arrive and however long their
 * windows are. A full bucket refuses new keys: if it dropped old ones, a flood of keys would lift the limit of a client.
 */
const bucketCount = 16_384
const maxCountersPerBucket = 32
/** A counter stays this long after its end, so that hits which are reported late do not count in the next window. */
const graceMs = 2000

/** Where the counter of a key lives. */
export interface Place {
  /** The id of the entity. */
  readonly bucket: string
  /** Stands for the key within the bucket. */
  readonly hash: string
}

export const placeOf = (key: string): Place => {
  const digest = digestOf('sha256', key, 'buffer')
  return { bucket: String(digest.readUInt16BE() % bucketCount), hash: digest.toString('base64', 2, 14) }
}

/** A counter in a bucket. It is kept with the wall clock of the owner. */
interface Slot<S> extends Kept<S> {
  readonly hash: string
}

/** The state of an entity. */
export interface Bucket<S> {
  readonly format: number
  /** A list, because V8 is slow with objects whose keys all differ. */
  readonly counters: readonly Slot<S>[]
}

export const emptyBucket: Bucket<never> = { format: rateLimitFormat.version, counters: [] }

/** Hits that a node has counted by itself. A window that began with them would end in `leftMs`. */
export interface Report {
  readonly hits: number
  readonly leftMs: number
}

/** The input of a bucket's command. The owner applies the reports, and then the command of a request that waits, if there is one. */
export interface Update<C> {
  readonly format: number
  readonly hash: string
  readonly windowMs: number
  readonly reports: readonly Report[]
  readonly command?: C | undefined
}

interface Updated<S> {
  readonly state: Bucket<S>
  readonly reply: Reading<S>
}

export type Buckets<S, C> = Entities<Bucket<S>, { update: (bucket: Bucket<S>, update: Update<C>) => Updated<S> }>

export const withReports = <S extends Counter, C extends Command>(
  rules: Rules<S, C>,
  { counter, nowMs }: Reading<S>,
  { reports, windowMs }: Pick<Update<C>, 'reports' | 'windowMs'>,
): S =>
  reports.reduce((sum, { hits, leftMs }) => rules.add(sum, { hits, endsMs: nowMs + leftMs }, windowMs, nowMs), counter)

const checkFormat = (subject: string, version: number): void => {
  if (version === rateLimitFormat.version) return
  throw new Error(rateLimitFormat.explain({ subject, version, consequence: 'its owner does not count the request' }))
}

/** The counters that have ended at most `slackMs` ago, and none of them kept in the future. */
const recentAmong = <S extends Counter>(slots: readonly Slot<S>[], wallMs: number, slackMs: number): Slot<S>[] =>
  slots
    .filter((slot) => readAt(slot, wallMs).nowMs < slot.counter.endsMs + slackMs)
    .map((slot) => (slot.keptAtMs > wallMs ? { ...slot, keptAtMs: wallMs } : slot))

/** The one command of a bucket. It throws if the bucket is full, or if the bucket or the update has another format. */
export const applyUpdate = <S extends Counter, C extends Command>(
  rules: Rules<S, C>,
  bucket: Bucket<S>,
  update: Update<C>,
  wallMs: number,
): Updated<S> => {
  checkFormat('a bucket of counters', bucket.format)
  checkFormat('the update of a counter', update.format)
  const { hash, command } = update
  const recent = recentAmong(bucket.counters, wallMs, graceMs)
  const kept = recent.find((slot) => slot.hash === hash)
  let others = recent.filter((slot) => slot !== kept)
  if (others.length >= maxCountersPerBucket) others = recentAmong(others, wallMs, 0)
  if (others.length >= maxCountersPerBucket) throw new Error('the cluster has no room for the counter of another key')

  const before = kept === undefined ? { counter: rules.empty, nowMs: 0 } : readAt(kept, wallMs)
  const { nowMs } = before
  const reported = withReports(rules, before, update)
  const counter = command === undefined ? reported : rules.step(reported, command, nowMs)
  const counters = [...others, { hash, counter, nowMs, keptAtMs: wallMs }]
  return { state: { format: bucket.format, counters }, reply: { counter, nowMs } }
}
