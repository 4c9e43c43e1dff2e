import type { Environment } from '../environment.js'
import type { Delta } from '../messages/message.js'
import { type Change, changeBetween, type Entry, entryOf, expired } from './entry.js'
import type { PeerState } from './peer-state.js'
import { VersionedMap } from './versioned-map.js'

/** What the merge of a resync has done with one entry. */
export interface MergeStep {
  readonly change?: Change | undefined
  /** The entry that the visible copy has got. */
  readonly stored?: Entry
}

/**
 * A resync: this node lacks tombstones that were collected, so it builds its copy of a peer's map again.
 *
 * Subscribers see the old copy until the new one is complete. It is complete at the goal, the max version of the node that started the
 * resync. The goal does not move: otherwise a resync would never end while the peer deletes keys. A complete copy takes no further
 * delta, and is merged into the old one in slices.
 */
export class Resync {
  readonly goal: number
  maxVersion = 0
  gcVersion: number
  /** Whether the limit of keys stopped the resync. Then it cannot end. */
  overKeyLimit = false

  constructor(
    first: Pick<Delta, 'senderMaxVersion' | 'gcVersion'>,
    readonly entries = new VersionedMap(),
  ) {
    this.goal = first.senderMaxVersion
    this.gcVersion = first.gcVersion
  }

  /** A resync whose new copy is this state. */
  static completeAs({ entries, maxVersion, gcVersion }: PeerState): Resync {
    return Object.assign(new Resync({ senderMaxVersion: maxVersion, gcVersion }, entries), { maxVersion })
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

  /**
   * Turns the visible copy, which is complete up to `visibleMax`, into the new one. Yields for each entry, so that the caller can pause.
   * The changes come by version. A value that is gone without a tombstone was deleted at the gc version or before.
   */
  *mergeInto(
    visible: VersionedMap,
    visibleMax: number,
    { now, sizes }: Pick<Environment, 'now' | 'sizes'>,
  ): Generator<MergeStep> {
    const { entries, gcVersion } = this
    const current = (entry: Entry): Entry => (entry.deadlineMs <= now.monotonicMs ? expired(entry, sizes) : entry)

    // Subscribers must not see a value again that was deleted or had expired, so an old version is never added.
    const add = (copied: Entry): MergeStep => {
      const stored = current(copied)
      if (stored.version <= visibleMax || (stored.kind !== 'set' && stored.version <= gcVersion)) return {}
      return { change: changeBetween(visible.put(stored), stored), stored }
    }

    const check = (old: Entry): MergeStep => {
      const { key, version, value } = old
      const copied = entries.get(key)
      if (old.kind === 'set' && copied !== undefined) {
        const isValue = current(copied).kind === 'set'
        if (copied.version === version && isValue && copied.deadlineMs < old.deadlineMs) {
          const stored = { ...old, deadlineMs: copied.deadlineMs }
          visible.replace(old, stored)
          return { stored }
        }
        if (copied.version > gcVersion || copied.version < version || (isValue && copied.version <= visibleMax))
          return {}
      }
      visible.drop(old)
      if (old.kind !== 'set') return {}
      return {
        change: { key, kind: 'deleted', version: gcVersion, value: null, previous: value, deadlineMs: Infinity },
      }
    }

    function* checkAll(): Generator<MergeStep> {
      for (const old of visible) {
        if (old.version > visibleMax) return
        yield check(old)
      }
    }

    const checks = checkAll()
    for (const copied of entries) {
      if (copied.version > gcVersion) yield* checks
      yield add(copied)
    }
    yield* checks
  }
}
