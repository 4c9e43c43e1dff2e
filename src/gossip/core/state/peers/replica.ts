import type { FailedProbes } from '../evidence/probe-loss.js'
import { Suspicion } from '../evidence/suspicion.js'
import type { Delta, Status, SuspicionReport } from '../messages/message.js'
import { type EntryChange, changeBetween, type Entry, expired } from '../maps/entry.js'
import type { Failure } from '../events.js'
import { appendDelta, Resync } from '../maps/resync.js'
import { HeartbeatIntervals } from '../evidence/phi.js'
import type { Address } from '../../../../lib/pure/address.js'
import { Backoff } from '../../../../lib/pure/pacing.js'
import type { Environment } from '../environment.js'
import type { PeerState } from '../maps/peer-state.js'
import type { ExpiryDeadlines } from '../maps/deadlines.js'
import type { VersionedMap } from '../maps/versioned-map.js'
import { entriesPerTurn, maxDeclinedRounds, renewalMarginMs } from '../tuning.js'
import type { PushTarget } from './push-target.js'

interface Applied {
  /** The changes that subscribers see, by ascending version. */
  readonly changes: readonly EntryChange[]
  readonly advanced: boolean
  readonly overKeyLimit: boolean
}

const nothing: Applied = { changes: [], advanced: false, overKeyLimit: false }

/**
 * The copy of one peer's state, for one generation of that peer.
 *
 * The pair (goal of the resync, or else max version; max version) never decreases.
 */
export class Replica implements PeerState {
  readonly name: string
  readonly generation: number
  readonly isIntroducedAsStarting: boolean
  readonly intervals: HeartbeatIntervals
  address: Address
  heartbeat: number
  status: Status = 'alive'
  statusSinceMs: number
  /** When the status or a value last changed, on the monotonic clock. */
  changedMs: number
  maxVersion = 0
  gcVersion = 0
  entries: VersionedMap
  /** Whether the application knows the peer. One that was introduced as failed, or had left before this node started, is hidden. */
  announced = false
  resync: Resync | undefined
  /** The probes that the peer failed since its last heartbeat or ack. */
  failedProbes: FailedProbes | undefined
  /** The suspicion that the peer has not refuted. A failed peer keeps it. */
  suspicion: Suspicion | undefined
  /** Set after a false alarm: for a while, failed probes count only if the heartbeats of the peer stop, too. */
  falseAlarms: Backoff | undefined
  /** How long the peer needed to refute a suspicion, at most, since this node last reached its port. */
  slowestRefutationMs = 0
  /** When another node last asked this one to probe the peer, in awake time. */
  helpedMs = -Infinity
  /** When an indirect probe by this node last showed a broken link between the peer and another one, in awake time. */
  brokenLinkMs = -Infinity
  /** The last failure of the peer. It outlasts a recovery and a restart. */
  lastFailure: Failure | undefined
  /** The shortest exchange with the peer. Longer ones have waited for a connection, or behind writes. */
  shortestRoundTripMs: number | undefined
  lag: Lag | undefined
  /**
   * The version at which the copy is current; `Infinity` while the node waits for it. `undefined` if the node has not asked since the
   * peer's status changed, and since its own last long pause.
   */
  catchUp: { version: number } | undefined
  /** Whether this node's latest exchange found the peer's port closed, or another process there. A timeout does not count. */
  isPortClosed = false
  pushed: PushTarget | undefined
  /** How far the peer has this node's own map, by its last digest row about it. */
  ackedVersion = 0
  /** This node may forward this many more bytes of writes to the peer before the peer pulls again. */
  forwardCreditBytes: number
  /** Set while the state of the peer does not fit (`maxStateBytes`, `maxKeysPerPeer`): see `decline`. */
  backPressure: Backoff | undefined
  /** Until when the peer is expected to gossip peers that this node has forgotten, on the monotonic clock. */
  outdatedUntilMs = -Infinity
  /** When the peer itself last told this node its version, on the monotonic clock: see `renewalChecks`. */
  confirmedMs = -Infinity
  #merge: Iterator<EntryChange | undefined, void> | undefined

  constructor(
    first: Delta,
    private readonly environment: Pick<Environment, 'settings' | 'sizes' | 'now'>,
    private readonly deadlines: ExpiryDeadlines,
  ) {
    const { settings, now } = environment
    this.name = first.name
    this.forwardCreditBytes = settings.initialWindowBytes
    this.generation = first.generation
    this.isIntroducedAsStarting = first.isStarting === true
    this.entries = deadlines.newMap(first.name)
    this.address = first.address
    this.heartbeat = first.heartbeat
    this.statusSinceMs = now.monotonicMs
    this.changedMs = now.monotonicMs
    this.intervals = new HeartbeatIntervals(settings, now.awakeMs)
  }

  /** The awake time since the last newer heartbeat or ack. */
  get silentMs(): number {
    return this.environment.now.awakeMs - this.intervals.lastMs
  }

  /** An upper bound of the encoded bytes. During a resync only the larger of both copies counts, so that a full node can replace one. */
  get bytes(): number {
    return Math.max(this.entries.bytes, this.resync?.entries.bytes ?? 0)
  }

  /** The suspicion as a message carries it; `undefined` if there is none. */
  get suspicionReport(): SuspicionReport | undefined {
    if (this.suspicion === undefined) return undefined
    const { heartbeat, unansweredBy, unreachableFrom } = this.suspicion
    return { name: this.name, generation: this.generation, heartbeat, unansweredBy, unreachableFrom }
  }

  /** Records a report against the peer. Returns whether it says anything new. */
  suspect(report: Omit<SuspicionReport, 'name' | 'generation'>): boolean {
    this.suspicion ??= new Suspicion()
    return this.suspicion.merge(report, this.environment.now)
  }

  clearDoubts(): void {
    this.failedProbes = undefined
    this.suspicion = undefined
  }

  /** Ends the silence of a peer that answered a direct or indirect probe, even if its heartbeat has not risen. */
  acknowledged(): void {
    this.intervals.lastMs = this.environment.now.awakeMs
    this.clearDoubts()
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

  canApply(delta: Delta): boolean {
    const { resync } = this
    if (resync?.isDone === true) return false
    if (Resync.isStartedBy(delta, resync?.goal ?? this.maxVersion)) return true
    return resync?.isContinuedBy(delta) ?? this.#continues(delta)
  }

  /** Applies a delta for the same generation. One that is old, repeated, or does not continue the copy changes nothing. */
  apply(delta: Delta, maxEntries: number, nowMs: number): Applied {
    if (!this.canApply(delta)) return nothing
    if (Resync.isStartedBy(delta, this.resync?.goal ?? this.maxVersion)) this.resync = new Resync(delta)
    const { resync } = this
    if (resync === undefined) return this.#append(delta, maxEntries, nowMs)
    const advanced = resync.apply(delta, maxEntries, nowMs)
    if (advanced) this.changedMs = nowMs
    return { changes: this.mergeResync(), advanced, overKeyLimit: resync.overKeyLimit && !resync.isDone }
  }

  /** Merges the next slice of a complete resync into the visible copy. The last slice ends the resync. */
  mergeResync(): EntryChange[] {
    const { resync } = this
    if (resync?.isDone !== true) return []
    const changes: EntryChange[] = []
    this.#merge ??= resync.mergeInto(this.entries, this.maxVersion, this.environment)
    const steps = this.#merge
    for (let count = 0; count < entriesPerTurn; count++) {
      const step = steps.next()
      if (step.done === true) {
        resync.entries.clear()
        this.resync = undefined
        this.#merge = undefined
        this.maxVersion = resync.maxVersion
        this.gcVersion = resync.gcVersion
        break
      }
      if (step.value !== undefined) changes.push(step.value)
    }
    return changes
  }

  /** Subscribers have seen no value of a hidden peer. So its copy becomes a complete resync of an empty one. */
  reveal(): void {
    if (this.resync === undefined) this.resync = Resync.completeAs(this)
    else this.entries.clear()
    this.entries = this.deadlines.newMap(this.name)
    this.maxVersion = 0
    this.gcVersion = 0
    this.#merge = undefined
  }

  expire(entry: Entry): EntryChange | undefined {
    // A resync shows no renewal before its last pass has ended, so the old value lasts as long as the new one.
    const renewed = this.resync?.entries.get(entry.key)
    const isRenewal = renewed !== undefined && renewed.version > entry.version && renewed.deadlineMs < Infinity
    if (isRenewal && renewed.deadlineMs > this.environment.now.monotonicMs) {
      this.entries.replace(entry, { ...entry, deadlineMs: renewed.deadlineMs })
      return undefined
    }
    const tombstone = expired(entry, this.environment.sizes)
    this.entries.replace(entry, tombstone)
    const { gcVersion } = this.resync?.isDone === true ? this.resync : this
    if (entry.version <= gcVersion) this.entries.drop(tombstone)
    return changeBetween(entry, tombstone)
  }

  /**
   * Drops the tombstones that the peer has collected. This happens before the entries of the delta need capacity. After `maxCount`
   * of them the gc version stays behind, so that the digests of this node ask for it again.
   */
  collect(delta: Delta, nowMs: number, maxCount = Infinity): void {
    const { resync } = this
    if (resync !== undefined) return resync.collect(delta, nowMs)
    if (!this.#continues(delta) || delta.gcVersion <= this.gcVersion) return
    this.gcVersion = this.entries.dropTombstones(this.gcVersion, delta.gcVersion, maxCount)
  }

  #continues(delta: Delta): boolean {
    return delta.fromVersion <= this.maxVersion && delta.gcVersion <= this.maxVersion
  }

  #append(delta: Delta, maxEntries: number, nowMs: number): Applied {
    const { gcVersion, maxVersion } = this
    this.collect(delta, nowMs, entriesPerTurn + delta.entries.length)
    const changes: EntryChange[] = []
    const overKeyLimit = appendDelta(this, delta, maxEntries, nowMs, (before, after) => {
      const change = changeBetween(before, after)
      if (change !== undefined) changes.push(change)
    })
    if (this.maxVersion > maxVersion) this.changedMs = nowMs
    const advanced = this.maxVersion > maxVersion || this.gcVersion > gcVersion
    return { changes, advanced, overKeyLimit }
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
