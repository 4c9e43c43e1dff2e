// When a cluster forgets deletions, and how it recognizes a node that has missed one of them.
import * as t from 'io-ts'
import { type Entry, stampCodec, toStamp, valueAt } from './entry.js'

/** A new mark needs this many deletions since the last one, and this much time for them to spread. */
const deletionsPerMark = 1000
export const markIntervalMs = 600_000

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

/** An expired value counts as a deletion, because it may have replaced a value that stays. */
export const isForgettable = (entry: Entry, [horizon]: Marks, wallMs: number): boolean =>
  entry.stamp <= horizon && valueAt(entry, wallMs) === undefined

/** Returns the same marks unless a new one is due. */
export const nextMarks = (marks: Marks, entries: Iterable<Entry>, wallMs: number): Marks => {
  const [, previous, latest] = marks
  const recent = [...entries].filter((entry) => entry.stamp > latest && valueAt(entry, wallMs) === undefined)
  const newest = recent.reduce((max, { stamp }) => Math.max(max, stamp), 0)
  // Two clocks must be wrong to put a mark into the future: that of a writer and that of this node.
  const mark = Math.min(toStamp(wallMs), newest)
  return recent.length >= deletionsPerMark && mark > latest ? [previous, latest, mark] : marks
}
