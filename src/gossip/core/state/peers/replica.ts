import type { Delta } from '../messages/message.js'
import { type Applied, Copy } from '../maps/copy.js'
import type { Entry } from '../maps/entry.js'
import type { Failure } from '../events.js'
import type { OldEntries, Resync } from '../maps/resync.js'
import { Backoff } from '../../../../lib/pure/pacing.js'
import type { Environment } from '../environment.js'
import type { PeerState } from '../maps/peer-state.js'
import type { ExpiryDeadlines } from '../maps/deadlines.js'
import type { VersionedMap } from '../maps/versioned-map.js'
import { renewalMarginMs } from '../tuning.js'
import { PeerRecord } from './peer-record.js'

/** A peer whose state found no capacity is declined for one round, then for two, and so on up to this many. */
const maxDeclinedRounds = 16

/** Other files change a peer only through its methods. */
export type Replica = Readonly<MutableReplica>

/** A peer with the copy of its values, and what this node knows about how current they are. */
export class MutableReplica extends PeerRecord implements PeerState {
  readonly isIntroducedAsStarting: boolean
  readonly copy: Readonly<Copy>
  readonly entries: VersionedMap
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

  constructor(
    first: Delta,
    environment: Pick<Environment, 'settings' | 'sizes' | 'now'>,
    private readonly deadlines: ExpiryDeadlines,
    lastFailure?: Failure,
  ) {
    super(first, environment, lastFailure)
    this.isIntroducedAsStarting = first.isStarting === true
    this.entries = deadlines.newMap(first.name)
    this.copy = new Copy(this.entries, environment)
  }

  get maxVersion(): number {
    return this.copy.maxVersion
  }

  get gcVersion(): number {
    return this.copy.gcVersion
  }

  get wholeVersion(): number {
    return this.copy.wholeVersion
  }

  get resync(): Resync | undefined {
    return this.copy.resync
  }

  get old(): OldEntries | undefined {
    return this.copy.old
  }

  /** Whether a catch-up or a resync waits for a whole copy. */
  get needsWholeCopy(): boolean {
    return this.wholeVersion < (this.catchUp?.version ?? 0) || this.copy.phase.kind !== 'following'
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
    this.copy.restartWait()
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
    this.copy.old?.restartEviction()
    const { settings, now } = this.environment
    this.backPressure ??= new Backoff(settings.roundIntervalMs, maxDeclinedRounds * settings.roundIntervalMs)
    if (!this.isDeclined) this.backPressure.failed(now.monotonicMs)
  }

  get isDeclined(): boolean {
    return this.backPressure?.isActive(this.environment.now.monotonicMs) === true
  }

  /** Applies a delta for the same generation. If all of its new entries fit, the node no longer declines the peer. */
  apply(delta: Delta, maxEntries: number, nowMs: number): Applied {
    const { maxVersion } = this
    const applied = this.copy.apply(delta, maxEntries, nowMs)
    if (this.maxVersion === maxVersion) return applied
    this.changedMs = nowMs
    if (!applied.overKeyLimit) this.backPressure = undefined
    return applied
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
