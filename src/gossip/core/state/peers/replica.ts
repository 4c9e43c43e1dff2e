import type { Delta } from '../messages/message.js'
import { type EntryChange, changeBetween, type Entry, entryOf, expired } from '../maps/entry.js'
import type { Failure } from '../events.js'
import { OldEntries, Resync } from '../maps/resync.js'
import { Backoff } from '../../../../lib/pure/pacing.js'
import type { Environment } from '../environment.js'
import { digestMaxVersion, type PeerState } from '../maps/peer-state.js'
import type { ExpiryDeadlines } from '../maps/deadlines.js'
import type { VersionedMap } from '../maps/versioned-map.js'
import { entriesPerTurn, maxDeclinedRounds, maxLagRounds, renewalMarginMs } from '../tuning.js'
import { PeerRecord } from './peer-record.js'

interface Applied {
  /** The changes that subscribers see, in their order. */
  readonly changes: readonly EntryChange[]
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

/** Other files change a peer only through its methods. */
export type Replica = Readonly<MutableReplica>

/**
 * The copy of one peer's state, for one generation of that peer.
 *
 * The pair (goal of the resync, or else max version; max version) never decreases.
 */
export class MutableReplica extends PeerRecord implements PeerState {
  readonly isIntroducedAsStarting: boolean
  maxVersion = 0
  gcVersion = 0
  /** The last version at which the copy had exactly the keys and values of the peer, or at which the node stopped waiting for that. */
  wholeVersion = 0
  readonly entries: VersionedMap
  resync: Resync | undefined
  old: OldEntries | undefined
  lag: Lag | undefined
  /**
   * The version at which the copy is current; `Infinity` while the node waits for it. `undefined` if the node has not asked since the
   * peer's status changed, and since its own last long pause.
   */
  catchUp: { version: number } | undefined
  /** Set while the state of the peer does not fit (`maxStateBytes`, `maxKeysPerPeer`): see `decline`. */
  backPressure: Backoff | undefined
  /** When the peer itself last told this node its version, on the monotonic clock: see `renewalChecks`. */
  confirmedMs = -Infinity
  /**
   * The highest max version among the senders of the copy's parts. A key that is rewritten moves to the end of its map, so the copy may
   * lack any key until it reaches this version.
   */
  #sourceVersion = 0
  /** The last version at which the copy lacked no key; 0 from the start of a resync. It is whole once the old entries are swept. */
  #reachedVersion = 0
  /** Set while the copy is not whole. Its first pass ends at `version`, and the wait for rewritten keys counts from then on. */
  #wait: { readonly version: number; waitedMs: number } | undefined

  constructor(
    first: Delta,
    environment: Pick<Environment, 'settings' | 'sizes' | 'now'>,
    private readonly deadlines: ExpiryDeadlines,
    lastFailure?: Failure,
  ) {
    super(first, environment, lastFailure)
    this.isIntroducedAsStarting = first.isStarting === true
    this.entries = deadlines.newMap(first.name)
  }

  /** Whether the copy has work for later turns of the event loop: see `sweep`. */
  get isUnfinished(): boolean {
    return this.old !== undefined && this.#reachedVersion > 0
  }

  /** Whether the node has stopped waiting for a whole copy. A peer may write faster than it can copy, and must not stop all deploys. */
  get isOutrun(): boolean {
    return (this.#wait?.waitedMs ?? 0) > maxLagRounds * this.environment.settings.roundIntervalMs
  }

  /** The node has waited for a whole copy for another `ms`. The old entries outlast that wait, because they may only be rewritten. */
  waited(ms: number): void {
    if (this.#wait !== undefined && this.maxVersion >= this.#wait.version) this.#wait.waitedMs += ms
    if (!this.isOutrun) return
    this.wholeVersion = this.maxVersion
    if (this.resync?.maxVersion === this.resync?.goal) this.resync = undefined
  }

  /** The highest version of the peer that any node is known to have. The copy is behind while `maxVersion` is lower. */
  get heardVersion(): number {
    return this.lag?.heardVersion ?? this.maxVersion
  }

  /** Another node has this version of the peer. Call it after each delta, too, because the delta may end the lag. */
  heardOf(version: number, nowMs: number): void {
    this.lag?.update(version, this.maxVersion, nowMs)
    const isBehind = Math.max(version, this.heardVersion) > this.maxVersion
    this.lag = isBehind ? (this.lag ?? new Lag(version, nowMs)) : undefined
  }

  /** How long this node waits for writes of the peer. The time before the peer joined or recovered does not count. */
  lagMs(nowMs: number): number {
    return Math.min(this.lag?.durationMs(nowMs) ?? 0, nowMs - this.statusSinceMs)
  }

  beginCatchUp(): { version: number } {
    this.catchUp = { version: Infinity }
    return this.catchUp
  }

  /** The status of the peer has changed, or this node was paused. */
  interrupted(): void {
    this.catchUp = undefined
    if (this.#wait !== undefined) this.#wait.waitedMs = 0
  }

  /** The peer itself has told the version that it had at that time of the monotonic clock. */
  confirmed(timeMs: number): void {
    this.confirmedMs = Math.max(this.confirmedMs, timeMs)
  }

  /** Whether the copy has all that the peer had written by that time of the monotonic clock. */
  isConfirmedSince(timeMs: number): boolean {
    return this.confirmedMs >= timeMs && this.lag === undefined
  }

  /** Whether a value that is about to end may have been renewed or deleted in time. */
  get mayLackRenewals(): boolean {
    const [hold] = this.deadlines.holds
    const recentMs = this.environment.now.monotonicMs - renewalMarginMs
    if (hold !== undefined) return !this.isConfirmedSince(Math.max(recentMs, hold.toMs))
    // The rumor of a goodbye or a failure tells the last version.
    return this.status === 'alive' ? !this.isConfirmedSince(recentMs) : this.lag !== undefined
  }

  withholds({ deadlineMs }: Entry): boolean {
    const isEnding = deadlineMs <= this.environment.now.monotonicMs + renewalMarginMs
    return isEnding && this.deadlines.holds.length > 0 && this.mayLackRenewals
  }

  /**
   * Backpressure: digests name a declined peer, so that other nodes do not send the same deltas again in each exchange. After a backoff
   * the node tries whether the state fits now, as TCP probes a closed window (RFC 9293, section 3.8.6.1).
   */
  decline(): void {
    const { settings, now } = this.environment
    this.backPressure ??= new Backoff(settings.roundIntervalMs, maxDeclinedRounds * settings.roundIntervalMs)
    if (!this.isDeclined) this.backPressure.failed(now.monotonicMs)
  }

  get isDeclined(): boolean {
    return this.backPressure?.isActive(this.environment.now.monotonicMs) === true
  }

  /** Starts or continues a resync, which needs no capacity. Returns whether the delta continues the copy. */
  admit(delta: Delta): boolean {
    if (delta.fromVersion === 0 && delta.gcVersion > (this.resync?.goal ?? this.maxVersion)) {
      this.resync = new Resync(delta.senderMaxVersion)
      this.old = this.entries.size > 0 ? new OldEntries(this.entries, this.maxVersion) : undefined
      this.#reachedVersion = 0
      this.gcVersion = delta.gcVersion
      this.#sourceVersion = Math.max(this.#sourceVersion, delta.senderMaxVersion) // also if the delta has no entries
    }
    const { resync, maxVersion } = this
    if (!(resync?.isContinuedBy(delta) ?? Math.max(delta.fromVersion, delta.gcVersion) <= maxVersion)) return false
    if (delta.toVersion > digestMaxVersion(this))
      this.#sourceVersion = Math.max(this.#sourceVersion, delta.senderMaxVersion)
    if (resync !== undefined) this.old?.confirm(delta)
    resync?.readUpTo(Math.min(delta.toVersion, maxVersion))
    return true
  }

  /** Applies a delta for the same generation. One that is old, repeated, or does not continue the copy changes nothing. */
  apply(delta: Delta, maxEntries: number, nowMs: number): Applied {
    const { maxVersion } = this
    if (!this.admit(delta)) return { changes: [], overKeyLimit: false }
    this.collect(delta, entriesPerTurn + delta.entries.length)
    const changes = this.#append(delta, maxEntries, nowMs)
    this.resync?.readUpTo(Math.min(delta.toVersion, this.maxVersion))
    if (digestMaxVersion(this) >= this.#sourceVersion) {
      this.#reachedVersion = this.maxVersion
      this.#wait = undefined
      this.resync = undefined
      changes.push(...this.sweep())
    } else this.#wait ??= { version: this.#sourceVersion, waitedMs: 0 }
    const overKeyLimit = this.maxVersion < delta.toVersion
    if (this.maxVersion > maxVersion) this.changedMs = nowMs
    if (this.maxVersion > maxVersion && !overKeyLimit) this.backPressure = undefined
    return { changes, overKeyLimit }
  }

  /** Adds the new entries of a delta, as long as the copy has at most `maxEntries`. */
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

  /** Ends one slice of the unconfirmed old entries, in a copy that lacks no key. After the last slice, the copy is whole. */
  sweep(): EntryChange[] {
    const changes: EntryChange[] = []
    let count = 0
    for (const entry of this.old?.pass('sweep') ?? []) {
      if (count === entriesPerTurn) return changes
      count += 1
      if (this.old?.isUnconfirmed(entry) === true) changes.push(...this.#end(entry))
    }
    this.old = undefined
    this.wholeVersion = this.#reachedVersion
    return changes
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
      if (hasRoom() || entry.version > digestMaxVersion(this)) break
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

/**
 * How far a replica is behind: another node has a version of the peer that this node lacks.
 *
 * A replica of a steady writer is always a little behind. So the lag is not the time since the replica was last complete, but the time
 * that the node waits for one version. When that version arrives, the node waits for the highest one that it has heard of.
 */
export class Lag {
  heardVersion: number
  #heardMs: number
  #awaitedVersion: number
  #awaitedSinceMs: number
  /** How long the previous wait took. Without it, the lag of a slow replica would start from 0 again and again. */
  #waitedMs = 0

  constructor(heardVersion: number, nowMs: number) {
    this.heardVersion = heardVersion
    this.#awaitedVersion = heardVersion
    this.#heardMs = nowMs
    this.#awaitedSinceMs = nowMs
  }

  /** Records that another node has `heardVersion`, and that the replica has `heldVersion`. */
  update(heardVersion: number, heldVersion: number, nowMs: number): void {
    if (heardVersion > this.heardVersion) {
      this.heardVersion = heardVersion
      this.#heardMs = nowMs
    }
    if (heldVersion < this.#awaitedVersion) return
    this.#waitedMs = nowMs - this.#awaitedSinceMs
    this.#awaitedVersion = this.heardVersion
    this.#awaitedSinceMs = this.#heardMs
  }

  /** The current wait, or the previous one if it took longer. */
  durationMs(nowMs: number): number {
    return Math.max(this.#waitedMs, nowMs - this.#awaitedSinceMs)
  }
}
