import type { Entry } from './entry.js'

/** The log drops obsolete entries when its length exceeds twice the number of keys plus this margin. */
const spare = 16

/**
 * The keys of one node, by key and by version. Scuttlebutt needs "all entries newer than version v" (van Renesse et al. 2008, section
 * 3.2).
 *
 * A log holds the entries in the order of their versions. An overwritten entry stays in the log until the log is compacted. So a write
 * takes constant time on average, and finding a version takes logarithmic time.
 */
export class VersionedMap {
  readonly #byKey = new Map<string, Entry>()
  #log: Entry[] = []
  #bytes = 0
  #valueCount = 0

  /** The number of keys, tombstones included. */
  get size(): number {
    return this.#byKey.size
  }

  /** The number of keys that have a value. */
  get valueCount(): number {
    return this.#valueCount
  }

  get tombstoneCount(): number {
    return this.size - this.#valueCount
  }

  /** An upper bound of the encoded bytes, tombstones included. */
  get bytes(): number {
    return this.#bytes
  }

  get(key: string): Entry | undefined {
    return this.#byKey.get(key)
  }

  /** The entry of a key, if it is a value that has not expired. */
  live(key: string, nowMs: number): Entry | undefined {
    const entry = this.get(key)
    return entry !== undefined && entry.kind === 'set' && entry.deadlineMs > nowMs ? entry : undefined
  }

  /** Whether this is the current entry of its key. */
  holds(entry: Entry): boolean {
    return this.get(entry.key) === entry
  }

  /** Adds a write. Its version must be higher than all before. */
  put(entry: Entry): void {
    this.#count(this.get(entry.key), -1)
    this.#count(entry, 1)
    this.#byKey.set(entry.key, entry)
    this.#log.push(entry)
    this.#compact()
  }

  /** Replaces an entry by another with the same key and version, as when it expires. */
  replace(before: Entry, after: Entry): void {
    this.#count(before, -1)
    this.#count(after, 1)
    this.#byKey.set(after.key, after)
    this.#log[this.#indexAfter(before.version) - 1] = after
  }

  /** Removes a key without a tombstone. Only for versions that the gc version covers, and for a copy that is not visible yet. */
  drop(entry: Entry): void {
    if (!this.holds(entry)) return
    this.#byKey.delete(entry.key)
    this.#count(entry, -1)
    this.#compact()
  }

  /** Removes the tombstones above `fromVersion` and up to `toVersion`. */
  dropTombstones(fromVersion: number, toVersion: number): void {
    const covered = this.#log.slice(this.#indexAfter(fromVersion), this.#indexAfter(toVersion))
    for (const entry of covered) if (entry.kind !== 'set') this.drop(entry)
  }

  /** Frees the memory. Deadlines may still refer to a map that is no longer used. */
  clear(): void {
    this.#log = []
    this.#byKey.clear()
    this.#valueCount = 0
    this.#bytes = 0
  }

  /** Visits the entries above `version` in ascending order until `visit` returns false. Returns whether it visited all. */
  eachSince(version: number, visit: (entry: Entry) => boolean): boolean {
    for (let i = this.#indexAfter(version); i < this.#log.length; i++) {
      const entry = this.#log[i] as Entry
      if (this.holds(entry) && !visit(entry)) return false
    }
    return true
  }

  /** About how many entries are above `version`: overwritten ones may count as well. */
  depthSince(version: number): number {
    return this.#log.length - this.#indexAfter(version)
  }

  /** All entries by ascending version. */
  *[Symbol.iterator](): IterableIterator<Entry> {
    for (const entry of this.#log) if (this.holds(entry)) yield entry
  }

  #count(entry: Entry | undefined, sign: 1 | -1): void {
    if (entry === undefined) return
    this.#bytes += sign * entry.bytes
    if (entry.kind === 'set') this.#valueCount += sign
  }

  #compact(): void {
    if (this.#log.length > 2 * this.size + spare) this.#log = this.#log.filter((entry) => this.holds(entry))
  }

  /** The index of the first log entry above `version`. */
  #indexAfter(version: number): number {
    let low = 0
    let high = this.#log.length
    while (low < high) {
      const middle = (low + high) >>> 1
      if ((this.#log[middle] as Entry).version <= version) low = middle + 1
      else high = middle
    }
    return low
  }
}
