import { type Entry, EntryLog, type EntrySnapshot } from './entry.js'

/** The log is compacted when its length exceeds twice the number of keys plus this margin. */
const spare = 16

/** Learns of each change of a map, after the change. */
export interface MapWatcher {
  /** `before` is `undefined` for a new key, and `after` for one that the map has dropped. */
  changed(before: Entry | undefined, after: Entry | undefined): void
  cleared(): void
}

/**
 * The keys of one node, by key and by version. Scuttlebutt needs "all entries newer than version v" (van Renesse et al. 2008, section
 * 3.2).
 *
 * A log holds the entries in the order of their versions. An overwritten entry leaves a hole until the log is compacted. A key leads
 * to its version and not to its index, so compaction only copies an array, and finding a key or a version takes logarithmic time.
 *
 * Two reads of one entry may return different objects. Use `holds` to see whether an entry is current.
 */
export class VersionedMap {
  /** An upper bound of the encoded bytes, tombstones included. */
  bytes = 0
  valueCount = 0
  readonly #versions = new Map<string, number>()
  #log = new EntryLog()

  constructor(private readonly watcher?: MapWatcher) {}

  /** The number of keys, tombstones included. */
  get size(): number {
    return this.#versions.size
  }

  get tombstoneCount(): number {
    return this.size - this.valueCount
  }

  get(key: string): Entry | undefined {
    const index = this.#indexOf(key)
    return index === undefined ? undefined : this.#log.at(index)
  }

  /** The entry of a key, if it is a value that has not expired. */
  live(key: string, nowMs: number): Entry | undefined {
    const entry = this.get(key)
    return entry?.kind === 'set' && entry.deadlineMs > nowMs ? entry : undefined
  }

  holds(entry: Entry): boolean {
    const index = this.#indexOf(entry.key)
    return index !== undefined && this.#log.has(index, entry)
  }

  /** Adds a write. Its version must be higher than all before. Returns the entry that it replaces. */
  put(entry: Entry): Entry | undefined {
    const index = this.#indexOf(entry.key)
    const before = index === undefined ? undefined : this.#erase(index)
    this.#log.push(entry)
    this.#versions.set(entry.key, entry.version)
    this.#count(entry, 1)
    if (before !== undefined) this.#compact()
    this.watcher?.changed(before, entry)
    return before
  }

  /** Replaces an entry by another with the same key and version, as when it expires. */
  replace(before: Entry, after: Entry): void {
    this.#count(before, -1)
    this.#count(after, 1)
    this.#log.set(this.#indexOf(before.key) as number, after)
    this.watcher?.changed(before, after)
  }

  /** Removes a key without a tombstone. Only for versions that the gc version covers. */
  drop(entry: Entry): void {
    if (!this.holds(entry)) return
    this.#erase(this.#indexOf(entry.key) as number)
    this.#versions.delete(entry.key)
    this.#compact()
    this.watcher?.changed(entry, undefined)
  }

  /** Removes at most `maxCount` tombstones above `fromVersion` and up to `toVersion`. Returns the version up to which none is left. */
  dropTombstones(fromVersion: number, toVersion: number, maxCount = Infinity): number {
    const minSize = this.size - maxCount
    for (const entry of this.since(fromVersion)) {
      if (entry.version > toVersion) break
      if (entry.kind !== 'set') this.drop(entry)
      if (this.size <= minSize) return entry.version
    }
    return toVersion
  }

  /** Frees the memory, and ends the deadlines of a map that is no longer used. */
  clear(): void {
    this.#log = new EntryLog()
    this.#versions.clear()
    this.valueCount = 0
    this.bytes = 0
    this.watcher?.cleared()
  }

  /** The entries as they are now, whatever changes later. It copies two arrays, and makes the objects on demand. */
  snapshot(): EntrySnapshot {
    return this.#log.copy()
  }

  /** About how many entries are above `version`: overwritten ones may count as well. */
  depthSince(version: number): number {
    return this.#log.length - this.#log.indexAfter(version)
  }

  [Symbol.iterator](): IterableIterator<Entry> {
    return this.since(0)
  }

  /** The entries above `version`, in ascending order. The map may change during the iteration: each entry is current when it is read. */
  *since(version: number): IterableIterator<Entry> {
    for (let log = this.#log, index = log.indexAfter(version); index < log.length; index++) {
      const entry = log.at(index)
      if (entry === undefined) continue
      yield entry
      if (log === this.#log) continue
      log = this.#log
      index = log.indexAfter(entry.version) - 1
    }
  }

  #indexOf(key: string): number | undefined {
    const version = this.#versions.get(key)
    return version === undefined ? undefined : this.#log.indexAfter(version) - 1
  }

  #erase(index: number): Entry {
    const entry = this.#log.at(index) as Entry
    this.#log.erase(index)
    this.#count(entry, -1)
    return entry
  }

  #count(entry: Entry, sign: 1 | -1): void {
    this.bytes += sign * entry.bytes
    if (entry.kind === 'set') this.valueCount += sign
  }

  #compact(): void {
    if (this.#log.length > 2 * this.size + spare) this.#log = this.#log.withoutHoles()
  }
}
