import type { Environment } from '../environment.js'
import type { Delta } from '../messages/message.js'
import { entriesPerTurn, maxLagRounds } from '../tuning.js'
import { changeBetween, type Entry, type EntryChange, entryOf, expired } from './entry.js'
import { OldEntries, Resync } from './resync.js'
import type { VersionedMap } from './versioned-map.js'

/**
 * How far the resync of a copy has come.
 *
 * - `following`: no resync is under way, and each delta adds to the end of the copy.
 * - `rereading`: the node reads the peer's map again from its start, and notes which old entries it meets again.
 * - `outrun`: the peer writes faster than the node can copy. The node follows it again, but cannot tell yet which old entries are gone.
 * - `sweeping`: the copy has lacked no key at `version`, so the unconfirmed old entries are gone. They end in slices.
 *
 * | from              | to        | when                                                     | method       |
 * | ----------------- | --------- | -------------------------------------------------------- | ------------ |
 * | any               | rereading | a delta shows that the copy lacks collected tombstones   | `prepareFor` |
 * | rereading         | outrun    | the node has stopped waiting, and has read up to its goal | `waited`     |
 * | rereading, outrun | sweeping  | the copy lacks no key                                    | `apply`      |
 * | sweeping          | following | the last old entry is swept                              | `sweep`      |
 *
 * Only old entries need `outrun` and `sweeping`. A copy that was empty goes to `following` instead.
 */
type Phase =
  | { readonly kind: 'following' }
  | { readonly kind: 'rereading'; readonly resync: Resync; readonly old: OldEntries | undefined }
  | { readonly kind: 'outrun'; readonly old: OldEntries }
  | { readonly kind: 'sweeping'; readonly old: OldEntries; readonly version: number }

const following: Phase = { kind: 'following' }

export interface Applied {
  /** The changes that subscribers see, in their order. */
  readonly changes: readonly EntryChange[]
  /** Whether the limit of keys has cut the delta. */
  readonly overKeyLimit: boolean
}

/** What a copy has to free for a delta. */
export interface Room {
  readonly bytes: number
  /** The number of keys. */
  readonly count: number
  /** The new entries of the delta. Ending one of their keys would make no room. */
  readonly added: Delta['entries']
}

/**
 * The values of one generation of a peer. A copy knows nothing of the status of its peer.
 *
 * Its max version never decreases. Neither does the goal of its resync. Its versions always have this order:
 *
 * - `wholeVersion <= maxVersion`
 * - without a resync: `gcVersion <= maxVersion`
 * - during a resync: `resync.maxVersion <= maxVersion <= resync.goal`, and `gcVersion <= resync.goal`
 */
export class Copy {
  maxVersion = 0
  gcVersion = 0
  /** The last version at which the copy had exactly the keys and values of the peer, or at which the node stopped waiting for that. */
  wholeVersion = 0
  phase = following
  /**
   * The highest max version among the senders of the copy's parts. A key that is rewritten moves to the end of its map, so the copy may
   * lack any key until it reaches this version.
   */
  #sourceVersion = 0
  /** Set while the copy may lack a key. Its first pass ends at `version`, and the wait for rewritten keys counts from then on. */
  #wait: { readonly version: number; waitedMs: number } | undefined

  constructor(
    readonly entries: VersionedMap,
    private readonly environment: Pick<Environment, 'settings' | 'sizes' | 'now'>,
  ) {}

  get resync(): Resync | undefined {
    return this.phase.kind === 'rereading' ? this.phase.resync : undefined
  }

  get old(): OldEntries | undefined {
    return this.phase.kind === 'following' ? undefined : this.phase.old
  }

  /** How far the node has read the map of the peer. */
  get #readVersion(): number {
    return this.resync?.maxVersion ?? this.maxVersion
  }

  /** Whether the delta leaves no gap: neither of entries, nor of tombstones that were collected. */
  isContinuedBy(delta: Delta): boolean {
    return this.resync?.isContinuedBy(delta) ?? Math.max(delta.fromVersion, delta.gcVersion) <= this.maxVersion
  }

  /** Does the part of `apply` that needs no capacity: it may start a resync, and confirms the old entries that the delta repeats. */
  prepareFor(delta: Delta): void {
    const lacksTombstones = delta.gcVersion > (this.resync?.goal ?? this.maxVersion)
    if (lacksTombstones && delta.fromVersion === 0) this.#beginResync(delta)
    if (!this.isContinuedBy(delta)) return
    if (delta.toVersion > this.#readVersion) this.#sourceVersion = Math.max(this.#sourceVersion, delta.senderMaxVersion)
    if (this.phase.kind !== 'rereading') return
    this.phase.old?.confirm(delta)
    this.phase.resync.readUpTo(Math.min(delta.toVersion, this.maxVersion))
  }

  #beginResync({ gcVersion, senderMaxVersion }: Delta): void {
    const old = this.entries.size > 0 ? new OldEntries(this.entries, this.maxVersion) : undefined
    this.phase = { kind: 'rereading', resync: new Resync(senderMaxVersion), old }
    this.gcVersion = gcVersion
    this.#sourceVersion = Math.max(this.#sourceVersion, senderMaxVersion) // also if the delta has no entries
  }

  /** Adds the new entries of a delta, as long as the copy has at most `maxEntries`. An old or repeated delta, or a gap, changes nothing. */
  apply(delta: Delta, maxEntries: number, nowMs: number): Applied {
    this.prepareFor(delta)
    if (!this.isContinuedBy(delta)) return { changes: [], overKeyLimit: false }
    this.collect(delta, entriesPerTurn + delta.entries.length)
    const changes = this.#append(delta, maxEntries, nowMs)
    this.resync?.readUpTo(Math.min(delta.toVersion, this.maxVersion))
    const mayLackKeys = this.#readVersion < this.#sourceVersion
    if (mayLackKeys) this.#wait ??= { version: this.#sourceVersion, waitedMs: 0 }
    else changes.push(...this.#complete())
    return { changes, overKeyLimit: this.maxVersion < delta.toVersion }
  }

  #append(delta: Delta, maxEntries: number, nowMs: number): EntryChange[] {
    const { entries, maxVersion } = this
    const changes: EntryChange[] = []
    this.maxVersion = Math.max(maxVersion, delta.toVersion)
    for (const incoming of delta.entries) {
      if (incoming.version <= maxVersion) continue
      if (entries.size >= maxEntries && entries.get(incoming.key) === undefined) {
        this.maxVersion = incoming.version - 1
        break
      }
      const entry = entryOf(incoming, nowMs)
      const change = changeBetween(entries.put(entry), entry)
      if (entry.kind !== 'set' && entry.version <= this.gcVersion) entries.drop(entry)
      if (change !== undefined) changes.push(change)
    }
    return changes
  }

  /** The copy lacks no key. It is whole as soon as its old entries are swept. */
  #complete(): EntryChange[] {
    const { old, maxVersion } = this
    this.#wait = undefined
    if (old === undefined) this.#becomeWhole(maxVersion)
    else this.phase = { kind: 'sweeping', old, version: maxVersion }
    return this.sweep()
  }

  /** Ends one slice of the unconfirmed old entries, if the copy is `sweeping`. */
  sweep(): EntryChange[] {
    if (this.phase.kind !== 'sweeping') return []
    const { old, version } = this.phase
    const changes: EntryChange[] = []
    let count = 0
    for (const entry of old.pass('sweep')) {
      if (count === entriesPerTurn) return changes
      count += 1
      if (old.isUnconfirmed(entry)) changes.push(...this.#end(entry))
    }
    this.#becomeWhole(version)
    return changes
  }

  #becomeWhole(version: number): void {
    this.phase = following
    this.wholeVersion = version
  }

  /** Whether the node has stopped waiting for a whole copy. A peer may write faster than it can copy, and must not stop all deploys. */
  get hasStoppedWaiting(): boolean {
    return (this.#wait?.waitedMs ?? 0) > maxLagRounds * this.environment.settings.roundIntervalMs
  }

  /** The node has waited for a whole copy for another `ms`. The old entries outlast that wait, because they may only be rewritten. */
  waited(ms: number): void {
    if (this.#wait !== undefined && this.maxVersion >= this.#wait.version) this.#wait.waitedMs += ms
    if (!this.hasStoppedWaiting) return
    this.wholeVersion = this.maxVersion
    if (this.phase.kind !== 'rereading') return
    const { resync, old } = this.phase
    if (resync.maxVersion === resync.goal) this.phase = old === undefined ? following : { kind: 'outrun', old }
  }

  restartWait(): void {
    if (this.#wait !== undefined) this.#wait.waitedMs = 0
  }

  /** Drops old tombstones, and then ends unconfirmed old values early, as far as the resync has read. */
  evictOld({ bytes, count, added }: Room): EntryChange[] {
    const { old, entries } = this
    if (old === undefined) return []
    const limit = { bytes: entries.bytes - bytes, size: entries.size - count }
    const rewritten = new Set(added.map(({ key }) => key))
    const changes: EntryChange[] = []
    const hasRoom = (): boolean => entries.bytes <= limit.bytes && entries.size <= limit.size
    // The peer has collected all old tombstones, so the resync need not have read past them.
    for (const entry of old.pass('tombstones')) {
      if (hasRoom()) break
      if (entry.kind !== 'set' && !rewritten.has(entry.key)) entries.drop(entry)
    }
    for (const entry of old.pass('values')) {
      if (hasRoom() || entry.version > this.#readVersion) break
      if (old.isUnconfirmed(entry) && !rewritten.has(entry.key)) changes.push(...this.#end(entry))
    }
    return changes
  }

  /** If the end of an overdue value is unknown, it counts as expired. An application would take a deletion for finished work. */
  #end(old: Entry): EntryChange[] {
    this.entries.drop(old)
    if (old.kind !== 'set') return []
    const kind = old.deadlineMs <= this.environment.now.monotonicMs ? 'expired' : 'deleted'
    return [{ key: old.key, kind, version: this.maxVersion, value: null, previous: old.value, deadlineMs: Infinity }]
  }

  expire(entry: Entry): EntryChange | undefined {
    const tombstone = expired(entry, this.environment.sizes)
    this.entries.replace(entry, tombstone)
    if (entry.version <= this.gcVersion) this.entries.drop(tombstone)
    return changeBetween(entry, tombstone)
  }

  /**
   * Drops the tombstones that the peer has collected. This happens before the entries of the delta need capacity. After `maxCount`
   * of them the gc version stays behind, so that the digests of this node ask for it again. A resync may never get some of them, so
   * it takes the gc version at once.
   */
  collect({ gcVersion }: Delta, maxCount = Infinity): void {
    if (gcVersion <= this.gcVersion) return
    const limit = gcVersion <= this.maxVersion ? maxCount : Infinity
    this.gcVersion = this.entries.dropTombstones(this.gcVersion, gcVersion, limit)
  }
}
