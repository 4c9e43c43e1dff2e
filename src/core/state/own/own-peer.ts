import type { Generation } from '../generation.js'
import type { Address } from '../../lib/address.js'
import { type Json, jsonEqual } from '../../lib/json.js'
import type { PeerName, Status } from '../messages/message.js'
import type { Sizes } from '../messages/sizes.js'
import type { Deadlines } from '../maps/deadlines.js'
import { type Entry, expired } from '../maps/entry.js'
import type { PeerState } from '../maps/peer-state.js'
import { entriesPerTurn } from '../tuning.js'
import { TombstoneQueue, type TombstoneSettings } from '../maps/tombstones.js'
import { VersionedMap } from '../maps/versioned-map.js'

/** A write of the application. */
export interface Write {
  readonly key: string
  readonly value: Json
  /** When the value expires, on the monotonic clock; `Infinity` for never. */
  readonly deadlineMs: number
  readonly bytes: number
}

/** A write that may still wait to be published. Without a value it deletes the key. */
export interface PendingWrite extends Omit<Write, 'value'> {
  readonly value: Json | undefined
}

/**
 * This node's own state, the only one that it writes. All other nodes copy it (Scuttlebutt's rule that each participant updates only
 * its own mappings, van Renesse et al. 2008, section 3).
 */
export class OwnPeer implements PeerState {
  readonly resync = undefined
  heartbeat = 1
  status: Status = 'alive'
  statusSinceMs = 0
  maxVersion = 0
  gcVersion = 0
  readonly entries = new VersionedMap()
  /** When this node last wrote or moved, on the monotonic clock. */
  writtenMs = -Infinity
  /** The max version at the last push. */
  pushedVersion = 0
  readonly #tombstones: TombstoneQueue
  /** The values up to this version may expire here sooner than on other nodes; see `shortenLeases`. */
  #shortenedVersion = 0

  constructor(
    readonly name: PeerName,
    public address: Address,
    public generation: Generation,
    private readonly deadlines: Deadlines,
    private readonly sizes: Sizes,
    private readonly settings: TombstoneSettings,
  ) {
    this.#tombstones = new TombstoneQueue(this.entries, settings)
  }

  /** Whether a write makes a difference to other nodes. One that expires always does, because it moves the deadline. */
  wouldChange({ key, value, deadlineMs }: PendingWrite, nowMs: number): boolean {
    const current = this.entries.live(key, nowMs)
    if (value === undefined) return current !== undefined
    const neverExpires = deadlineMs === Infinity && current?.deadlineMs === Infinity
    return !neverExpires || !jsonEqual(current.value, value)
  }

  /** Publishes a write. If it expired while it waited, the value before it becomes a tombstone. */
  write({ key, value, deadlineMs, bytes }: PendingWrite, nowMs: number): void {
    if (value !== undefined && deadlineMs > nowMs) this.set({ key, value, deadlineMs, bytes }, nowMs)
    else this.delete(key, this.sizes.entry(key, null), nowMs, value === undefined ? 'deleted' : 'expired')
  }

  /** Sets a key. Returns the new entry, or `undefined` if the write makes no difference. */
  set(write: Write, nowMs: number): Entry | undefined {
    if (!this.wouldChange(write, nowMs)) return undefined
    const { key, value, deadlineMs, bytes } = write
    return this.#append({ key, version: this.maxVersion + 1, kind: 'set', value, deadlineMs, bytes }, nowMs)
  }

  /** Writes a tombstone, if the key has a value. */
  delete(key: string, bytes: number, nowMs: number, kind: 'deleted' | 'expired' = 'deleted'): Entry | undefined {
    if (this.entries.live(key, nowMs) === undefined) return undefined
    return this.#append({ key, version: this.maxVersion + 1, kind, value: null, deadlineMs: Infinity, bytes }, nowMs)
  }

  /** Replaces an expired entry by its tombstone. That takes a new version only if other nodes may have a later deadline. */
  expire(entry: Entry, nowMs: number): void {
    const tombstone = expired(entry, this.sizes)
    if (entry.version <= this.#shortenedVersion) {
      this.#append({ ...tombstone, version: this.maxVersion + 1 }, nowMs)
      return
    }
    this.entries.replace(entry, tombstone)
    if (entry.version <= this.gcVersion) return this.entries.drop(tombstone)
    this.#tombstones.add(tombstone, nowMs)
    if (this.#tombstones.isOverLimit) this.#collect(nowMs, 1)
  }

  /**
   * Makes the values expire `byMs` sooner. They keep their versions, because subscribers of other nodes would take a new version for a
   * new write. Those nodes learn of the earlier deadline when it has passed.
   */
  shortenLeases(byMs: number): void {
    this.#shortenedVersion = this.maxVersion
    for (const entry of this.entries) {
      if (entry.deadlineMs === Infinity) continue
      const shortened = { ...entry, deadlineMs: entry.deadlineMs - byMs }
      this.entries.replace(entry, shortened)
      this.deadlines.watch(this.name, this.entries, shortened)
    }
  }

  /**
   * Collects the tombstones that are due, and raises the gc version, which tells other nodes to drop them as well. Only the owner decides
   * when they go, so all copies stay equal. Each call takes as many as were added since the last one, and a slice of the backlog.
   */
  collect(nowMs: number): void {
    this.#collect(nowMs, this.#tombstones.takeAddedCount() + entriesPerTurn)
  }

  /** Continues as a later generation of the same name. The entries keep their versions, and peers copy them again. */
  reissue(generation: Generation): void {
    this.generation = generation
    this.heartbeat += 1
    this.pushedVersion = 0
  }

  /** A move takes a version that has no entry, so that gossip spreads the address. */
  moveTo(address: Address, nowMs: number): void {
    this.address = address
    this.maxVersion += 1
    this.writtenMs = nowMs
  }

  /** This node leaves. The status is final for this generation. */
  leave(nowMs: number): void {
    this.heartbeat += 1
    this.status = 'left'
    this.statusSinceMs = nowMs
  }

  /** Values expire in any order of their versions, so one due tombstone may take many others with it. */
  #collect(nowMs: number, maxCount: number): void {
    const { entries } = this
    const minSize = entries.size - maxCount
    for (let due; entries.size > minSize && (due = this.#tombstones.firstDue(nowMs)) !== undefined;) {
      this.gcVersion = entries.dropTombstones(this.gcVersion, due.version, entries.size - minSize)
    }
  }

  #append(entry: Entry, nowMs: number): Entry {
    this.maxVersion = entry.version
    this.writtenMs = nowMs
    this.entries.put(entry)
    if (entry.kind === 'set') this.deadlines.watch(this.name, this.entries, entry)
    else this.#tombstones.add(entry, nowMs)
    if (this.#tombstones.isOverLimit) this.#collect(nowMs, 1)
    return entry
  }
}
