// What nodes exchange and save, and the rules by which they compare it.
import * as t from 'io-ts'
import type { Json } from '../index.js'

/** The latest write of a key. Without a value it is a deletion. */
export interface Entry {
  /** Unix time in microseconds, and higher than the stamp of the entry that the writer replaced: a hybrid logical clock per key. */
  readonly stamp: number
  readonly value?: Json
  /** Unix ms. */
  readonly expiresAt?: number
}

const stampCodec = t.refinement(t.number, Number.isSafeInteger)
const entryCodec = t.type({ stamp: stampCodec, expiresAt: t.union([t.number, t.undefined]) })

export const isEntry = (json: unknown): json is Entry => entryCodec.is({ expiresAt: undefined, ...(json as object) })

export const toStamp = (wallMs: number): number => Math.floor(wallMs) * 1000

/** Positive if `a` wins, 0 if both are the same write. The content decides between equal stamps, so that all nodes agree. */
export const compareEntries = (a: Entry, b: Entry): number => {
  if (a === b || a.stamp !== b.stamp) return a.stamp - b.stamp
  const [one, other] = [JSON.stringify(a), JSON.stringify(b)]
  return one === other ? 0 : one > other ? 1 : -1
}

/** `undefined` if the entry is a deletion or has expired. */
export const valueAt = (entry: Omit<Entry, 'stamp'> | undefined, wallMs: number): Json | undefined =>
  (entry?.expiresAt ?? Infinity) > wallMs ? entry?.value : undefined

/**
 * Three stamps that bound the memory for deletions. After many deletions, a node appends a mark and drops the first one. All nodes
 * adopt the highest marks, and forget the deletions up to the first mark: the horizon.
 *
 * A node that has seen a mark has had time to see all deletions before the previous mark. So the marks of a node, or of a file, show
 * whether it may have missed a deletion that is forgotten. No clock and no list of absent nodes is needed for that.
 */
export type Marks = readonly [horizon: number, previous: number, latest: number]

export const marksCodec = t.tuple([stampCodec, stampCodec, stampCodec])

export const noMarks: Marks = [0, 0, 0]

export const compareMarks = (a: Marks, b: Marks): number => a[0] - b[0] || a[1] - b[1] || a[2] - b[2]

/** Whether a node with these marks may hold a value whose deletion is forgotten. Its entries up to the horizon are void. */
export const isOutdated = ([, previous]: Marks, [horizon]: Marks): boolean => previous < horizon

/** All that a node knows about a map. */
export interface Snapshot {
  readonly marks: Marks
  readonly entries: readonly (readonly [string, Entry])[]
}
