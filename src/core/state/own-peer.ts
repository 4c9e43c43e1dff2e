import type { Generation } from '../generation.js'
import type { Address } from '../lib/address.js'
import { type Json, jsonEqual } from '../lib/json.js'
import type { PeerName, Status } from '../protocol/message.js'
import type { Sizes } from '../protocol/sizes.js'
import { Checkpoints } from './checkpoints.js'
import type { Deadlines } from './deadlines.js'
import { type Entry, expired } from './entry.js'
import type { PeerState } from './peer-state.js'
import { VersionedMap } from './versioned-map.js'

/** The queue drops obsolete tombstones when its length exceeds twice the number of keys plus this margin. */
const spare = 16

/** The tombstones of this node's own map by age. They show which ones every other node has received. */
export class TombstoneQueue {
  #tombstones: { readonly entry: Entry; readonly sinceMs: number }[] = []

  constructor(private readonly entries: VersionedMap) {}

  get size(): number {
    return this.#tombstones.length
  }

  add(entry: Entry, sinceMs: number): void {
    this.#tombstones.push({ entry, sinceMs })
    if (this.size > 2 * this.entries.size + spare) this.#dropOverwritten()
  }

  /** The highest version up to which all tombstones were written at `beforeMs` or earlier; 0 if there is none. */
  collectableVersion(beforeMs: number): number {
    const oldest = this.#tombstones[0]
    if (oldest === undefined || oldest.sinceMs > beforeMs) return 0
    this.#dropOverwritten()
    const young = this.#tombstones.filter(({ sinceMs }) => sinceMs > beforeMs).map(({ entry }) => entry.version)
    const firstYoung = young.reduce((a, b) => Math.min(a, b), Infinity)
    const versions = this.#tombstones.map(({ entry }) => entry.version).filter((version) => version < firstYoung)
    return versions.reduce((a, b) => Math.max(a, b), 0)
  }

  #dropOverwritten(): void {
    this.#tombstones = this.#tombstones.filter(({ entry }) => this.entries.holds(entry))
  }
}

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
  entries = new VersionedMap()
  checkpoints = new Checkpoints(0, -Infinity)
  /** When the map last changed, on the monotonic clock. */
  changedMs = -Infinity
  #tombstones = new TombstoneQueue(this.entries)

  constructor(
    readonly name: PeerName,
    public address: Address,
    public generation: Generation,
    private readonly deadlines: Deadlines,
    private readonly sizes: Sizes,
  ) {}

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
    const version = this.maxVersion + 1
    const tombstone = this.#append({ key, version, kind, value: null, deadlineMs: Infinity, bytes }, nowMs)
    this.#tombstones.add(tombstone, nowMs)
    return tombstone
  }

  /** Replaces an expired entry by its tombstone. */
  expire(entry: Entry, nowMs: number): void {
    const tombstone = expired(entry, this.sizes)
    this.entries.replace(entry, tombstone)
    if (entry.version <= this.gcVersion) this.entries.drop(tombstone)
    else this.#tombstones.add(tombstone, nowMs)
  }

  /**
   * Collects tombstones that are older than `graceMs`, and raises the gc version, which tells other nodes to drop them as well. These
   * are the death certificates of Demers et al. (1987, section 2). Only the owner decides when they go, so all copies stay equal.
   */
  collect(graceMs: number, nowMs: number): void {
    const gcVersion = this.#tombstones.collectableVersion(nowMs - graceMs)
    if (gcVersion <= this.gcVersion) return
    this.gcVersion = gcVersion
    this.changedMs = nowMs
    this.entries.dropTombstones(gcVersion)
  }

  /** Continues as a later generation of the same name. The live entries get new versions from 1 on. */
  reissue(generation: Generation, nowMs: number): void {
    const live = [...this.entries].filter((entry) => this.entries.live(entry.key, nowMs) === entry)
    this.generation = generation
    this.heartbeat += 1
    this.maxVersion = 0
    this.gcVersion = 0
    this.entries.clear()
    this.entries = new VersionedMap()
    this.#tombstones = new TombstoneQueue(this.entries)
    for (const entry of live) this.#append({ ...entry, version: this.maxVersion + 1 }, nowMs)
    this.checkpoints = new Checkpoints(this.maxVersion, nowMs)
  }

  /** A move takes a version that has no entry, so that gossip spreads the address. */
  moveTo(address: Address, nowMs: number): void {
    this.address = address
    this.maxVersion += 1
    this.changedMs = nowMs
  }

  /** This node leaves. The status is final for this generation. */
  leave(nowMs: number): void {
    this.heartbeat += 1
    this.status = 'left'
    this.statusSinceMs = nowMs
  }

  #append(entry: Entry, nowMs: number): Entry {
    this.maxVersion = entry.version
    this.changedMs = nowMs
    this.entries.put(entry)
    this.deadlines.watch(this.name, this.entries, entry)
    return entry
  }
}
