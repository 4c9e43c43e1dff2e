import type { Delta } from '../messages/message.js'
import type { Sizes } from '../messages/sizes.js'
import { type Change, changeBetween, type Entry, entryOf, expired } from './entry.js'
import { VersionedMap } from './versioned-map.js'

/**
 * A resync: this node lacks tombstones that were collected, so it builds its copy of a peer's map again.
 *
 * Subscribers see the old copy until the new one is complete. It is complete at the goal, the max version of the node that started the
 * resync. The goal does not move: otherwise a resync would never end while the peer deletes keys.
 */
export class Resync {
  readonly goal: number
  readonly entries = new VersionedMap()
  maxVersion = 0
  gcVersion: number
  /** Whether the limit of keys stopped the resync. Then it cannot end. */
  overKeyLimit = false

  constructor(first: Delta) {
    this.goal = first.senderMaxVersion
    this.gcVersion = first.gcVersion
  }

  /** Whether a delta starts a resync of a copy at `maxVersion`. */
  static isStartedBy(delta: Delta, maxVersion: number): boolean {
    return delta.fromVersion === 0 && delta.gcVersion > maxVersion
  }

  get isDone(): boolean {
    return this.maxVersion >= this.goal
  }

  /** Whether a delta continues the new copy, and its sender has reached the goal. */
  isContinuedBy({ senderMaxVersion, gcVersion, fromVersion }: Delta): boolean {
    return senderMaxVersion >= this.goal && gcVersion <= this.goal && fromVersion <= this.maxVersion
  }

  /** Drops the tombstones that the peer has collected, and expired values. This makes space before the entries of the delta. */
  collect(delta: Delta, nowMs: number): void {
    if (!this.isContinuedBy(delta)) return
    for (const entry of this.entries) {
      if (entry.version > delta.gcVersion) break
      if (entry.kind !== 'set' || entry.deadlineMs <= nowMs) this.entries.drop(entry)
    }
  }

  /** Adds the entries of a delta, as long as the copy has at most `maxEntries`. Returns whether the copy advanced. */
  apply(delta: Delta, maxEntries: number, nowMs: number): boolean {
    if (!this.isContinuedBy(delta)) return false
    let reached = delta.toVersion
    for (const entry of delta.entries) {
      if (entry.version <= this.maxVersion) continue
      this.overKeyLimit = this.entries.size >= maxEntries && this.entries.get(entry.key) === undefined
      if (this.overKeyLimit) {
        reached = entry.version - 1
        break
      }
      this.entries.put(entryOf(entry, nowMs))
    }
    const advanced = reached > this.maxVersion
    this.maxVersion = Math.max(this.maxVersion, reached)
    this.gcVersion = Math.max(this.gcVersion, delta.gcVersion)
    return advanced
  }

  /** Merges the new copy with the visible one, which is complete up to `visibleMax`. Returns the result and what changes for subscribers. */
  swap(
    visible: VersionedMap,
    visibleMax: number,
    nowMs: number,
    sizes: Sizes,
  ): { map: VersionedMap; changes: Change[] } {
    const merged: Entry[] = []
    for (const copied of this.entries) {
      const entry = copied.deadlineMs <= nowMs ? expired(copied, sizes) : copied
      const newest = entry.version > visibleMax ? entry : mergeOld(entry, visible.get(entry.key))
      if (newest !== undefined && !this.#isCollected(newest)) merged.push(newest)
    }
    const map = new VersionedMap()
    for (const entry of merged.sort(byVersion)) map.put(entry)
    return { map, changes: changesBetween(visible, map, this.gcVersion) }
  }

  #isCollected(entry: Entry): boolean {
    return entry.kind !== 'set' && entry.version <= this.gcVersion
  }
}

/**
 * Merges a copied entry with the visible one, when the visible map already covers its version. Subscribers must not see a value again that
 * was deleted or had expired, so the copied entry wins only if it is a newer tombstone.
 */
const mergeOld = (copied: Entry, visible: Entry | undefined): Entry | undefined => {
  if (visible === undefined) return copied.kind === 'set' ? undefined : copied
  if (visible.version !== copied.version) {
    return copied.kind === 'set' || visible.version > copied.version ? visible : copied
  }
  if (visible.kind !== 'set') return visible
  if (copied.kind !== 'set') return copied
  return copied.deadlineMs < visible.deadlineMs ? { ...visible, deadlineMs: copied.deadlineMs } : visible
}

/** The changes by version. A value that is gone without a tombstone was deleted at the gc version or before. */
const changesBetween = (before: VersionedMap, after: VersionedMap, gcVersion: number): Change[] => {
  const changes: Change[] = []
  for (const entry of after) {
    const change = changeBetween(before.get(entry.key), entry)
    if (change !== undefined) changes.push(change)
  }
  for (const { kind, key, value } of before) {
    if (kind !== 'set' || after.get(key) !== undefined) continue
    changes.push({ key, kind: 'deleted', version: gcVersion, value: null, previous: value, deadlineMs: Infinity })
  }
  return changes.sort(byVersion)
}

const byVersion = (a: { version: number }, b: { version: number }): number => a.version - b.version
