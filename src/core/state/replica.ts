import { FailedProbes } from '../evidence/probe-loss.js'
import { Suspicion } from '../evidence/suspicion.js'
import type { Delta, Status, SuspicionReport } from '../protocol/message.js'
import { type Change, changeBetween, type Entry, entryOf, expired } from './entry.js'
import { Lag } from './lag.js'
import { Resync } from './resync.js'
import { ReplicaFields } from './replica-fields.js'

/** The result of applying a delta. */
export interface Applied {
  /** The changes that subscribers see, by ascending version. */
  readonly changes: readonly Change[]
  /** New entries that will expire. */
  readonly expiring: readonly Entry[]
  /** Whether the copy advanced. */
  readonly advanced: boolean
  /** Whether the limit of keys cut the delta. */
  readonly overKeyLimit: boolean
}

const nothing: Applied = { changes: [], expiring: [], advanced: false, overKeyLimit: false }

/**
 * The copy of one peer's state, for one generation of that peer.
 *
 * The pair (goal of the resync, or else max version; max version) never decreases.
 */
export class Replica extends ReplicaFields {
  /** A newer heartbeat arrived. It shows that the peer is alive, unless it may be older than the failed probes. */
  heartbeatArrived(nowMs: number): void {
    this.store.intervals.arrived(this.slot, nowMs)
    if (this.heartbeat > (this.failedProbes?.staleHeartbeat ?? 0)) this.clearFailedProbes()
  }

  /** Ends the silence of a peer that answered a direct or indirect probe, even if its heartbeat has not risen. */
  acknowledged(nowMs: number): void {
    this.store.intervals.acknowledged(this.slot, nowMs)
    this.clearFailedProbes()
    this.clearSuspicion()
  }

  /** Starts to record failed probes. `staleHeartbeat`: see `FailedProbes`. */
  addFailedProbes(staleHeartbeat: number): FailedProbes {
    const failedProbes = new FailedProbes(staleHeartbeat)
    this.keep().failedProbes = failedProbes
    this.store.updateSettled(this.slot)
    return failedProbes
  }

  clearFailedProbes(): void {
    if (this.kept?.failedProbes === undefined) return
    this.kept.failedProbes = undefined
    this.store.updateSettled(this.slot)
  }

  /** Other nodes or this one suspect the peer. Returns whether the report said anything new. */
  suspect(report: Omit<SuspicionReport, 'name' | 'generation'>, nowMs: number): boolean {
    const suspicion = (this.keep().suspicion ??= new Suspicion())
    this.store.updateSettled(this.slot)
    return suspicion.merge(report, nowMs)
  }

  clearSuspicion(): void {
    if (this.kept?.suspicion === undefined) return
    this.kept.suspicion = undefined
    this.store.updateSettled(this.slot)
  }

  /** The peer is declared failed. The silence that led to it is no sample of its heartbeat intervals. */
  fail(nowMs: number): void {
    this.store.intervals.skip(this.slot)
    this.clearFailedProbes()
    this.setStatus('failed', nowMs, nowMs)
  }

  /** Adopts the time of the failure that another node reports. */
  failedSince(sinceMs: number, nowMs: number): void {
    this.store.intervals.shift(this.slot, sinceMs - this.statusSinceMs, nowMs)
    this.statusSinceMs = sinceMs
  }

  setStatus(status: Status, sinceMs: number, nowMs: number): void {
    this.store.setStatus(this.slot, status, nowMs)
    this.store.updateSettled(this.slot)
    this.statusSinceMs = sinceMs
    this.changed(nowMs)
  }

  /** The state of the peer changed, so partial digests list it for some rounds. */
  changed(nowMs: number): void {
    this.store.recentChanges.changed(this.slot, nowMs)
  }

  /** The highest version of the peer that any node is known to have. The copy is behind while `maxVersion` is lower. */
  get heardVersion(): number {
    return this.store.lags.get(this.slot)?.heardVersion ?? this.maxVersion
  }

  /** Another node has this version of the peer. Call it after each delta, too, because the delta may end the lag. */
  heardOf(version: number, nowMs: number): void {
    const { slot, maxVersion } = this
    const { lags } = this.store
    const lag = lags.get(slot)
    if (lag === undefined) {
      if (version > maxVersion) lags.set(slot, new Lag(version, nowMs))
      return
    }
    lag.update(version, maxVersion, nowMs)
    if (lag.heardVersion <= maxVersion) lags.delete(slot)
  }

  /** How long this node waits for writes of the peer. The time before the peer joined or recovered does not count. */
  lagMs(nowMs: number): number {
    return Math.min(this.store.lags.get(this.slot)?.durationMs(nowMs) ?? 0, nowMs - this.statusSinceMs)
  }

  /** Whether a delta continues the copy, or starts a resync. */
  canApply(delta: Delta): boolean {
    const { resync } = this
    if (Resync.isStartedBy(delta, resync?.goal ?? this.maxVersion)) return true
    return resync?.isContinuedBy(delta) ?? this.#continues(delta)
  }

  /** Applies a delta for the same generation. One that is old, repeated, or does not continue the copy changes nothing. */
  apply(delta: Delta, maxEntries: number, nowMs: number): Applied {
    const { resync } = this
    if (Resync.isStartedBy(delta, resync?.goal ?? this.maxVersion)) {
      const begun = (this.keep().resync = new Resync(delta))
      this.store.updateSettled(this.slot)
      this.store.digestChanged()
      return this.#advance(begun, delta, maxEntries, nowMs)
    }
    return resync === undefined
      ? this.#append(delta, maxEntries, nowMs)
      : this.#advance(resync, delta, maxEntries, nowMs)
  }

  /** Replaces an expired entry by its tombstone. */
  expire(entry: Entry): Change | undefined {
    const tombstone = expired(entry, this.store.sizes)
    this.entries.replace(entry, tombstone)
    if (entry.version <= this.gcVersion) this.entries.drop(tombstone)
    return changeBetween(entry, tombstone)
  }

  /** Drops the tombstones that the peer has collected. This happens before the entries of the delta need capacity. */
  collect(delta: Delta, nowMs: number): void {
    const { resync } = this
    if (resync !== undefined) return resync.collect(delta, nowMs)
    if (!this.#continues(delta) || delta.gcVersion <= this.gcVersion) return
    this.entries.dropTombstones(this.gcVersion, delta.gcVersion)
    this.gcVersion = delta.gcVersion
    this.store.recentChanges.collected(this.slot, nowMs)
  }

  #continues(delta: Delta): boolean {
    return delta.fromVersion <= this.maxVersion && delta.gcVersion <= this.maxVersion
  }

  #append(delta: Delta, maxEntries: number, nowMs: number): Applied {
    if (!this.#continues(delta)) return nothing
    const { gcVersion } = this
    this.collect(delta, nowMs)
    const changes: Change[] = []
    const expiring: Entry[] = []
    let reached = delta.toVersion
    let overKeyLimit = false
    const entries = delta.entries.length === 0 ? this.entries : this.keep().entries
    for (const incoming of delta.entries) {
      if (incoming.version <= this.maxVersion) continue
      if (entries.size >= maxEntries && entries.get(incoming.key) === undefined) {
        reached = incoming.version - 1
        overKeyLimit = true
        break
      }
      const entry = entryOf(incoming, nowMs)
      const change = changeBetween(entries.put(entry), entry)
      if (change !== undefined) changes.push(change)
      if (entry.deadlineMs !== Infinity) expiring.push(entry)
    }
    const advanced = reached > this.maxVersion || this.gcVersion > gcVersion
    if (reached > this.maxVersion) this.changed(nowMs)
    this.maxVersion = Math.max(this.maxVersion, reached)
    return { ...nothing, changes, expiring, advanced, overKeyLimit }
  }

  #advance(resync: Resync, delta: Delta, maxEntries: number, nowMs: number): Applied {
    const advanced = resync.apply(delta, maxEntries, nowMs)
    if (advanced) {
      this.changed(nowMs)
      this.store.digestChanged()
    }
    if (!resync.isDone) return { ...nothing, advanced, overKeyLimit: resync.overKeyLimit }
    const { map, changes } = resync.swap(this.entries, this.maxVersion, nowMs, this.store.sizes)
    const contents = this.keep()
    contents.entries.clear()
    contents.entries = map
    contents.resync = undefined
    this.store.updateSettled(this.slot)
    this.maxVersion = resync.maxVersion
    this.gcVersion = resync.gcVersion
    return { ...nothing, changes, advanced, expiring: [...map].filter((entry) => entry.deadlineMs !== Infinity) }
  }
}
