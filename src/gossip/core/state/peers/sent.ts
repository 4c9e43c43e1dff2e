import { Backoff } from '../../../../lib/pure/pacing.js'
import type { Generation } from '../generation.js'
import { entryBytesOf, isCut } from '../maps/entry.js'
import type { Delta } from '../messages/message.js'
import type { OwnPeer } from '../own/own-peer.js'
import type { Settings } from '../settings.js'

/** A peer is congested if it has not caught up after this many rounds of pulls. */
const congestionRounds = 1

/** What this node has sent to one peer, and how much more it may send. */
export class Sent {
  pushed: Readonly<PushTarget> | undefined
  /** How far the peer has this node's own map, by its last digest row about it. */
  ackedVersion = 0
  /** This node may forward this many more bytes of writes to the peer before the peer pulls again. */
  forwardCreditBytes: number

  constructor(private readonly settings: Settings) {
    this.forwardCreditBytes = settings.initialWindowBytes
  }

  /** A new target is assumed to have the writes of the last push. It pulls them otherwise. */
  targeted({ generation, pushedVersion }: OwnPeer): Readonly<PushTarget> {
    if (this.pushed?.generation !== generation) this.pushed = new PushTarget(generation, pushedVersion, this.settings)
    return this.pushed
  }

  acknowledged(version: number): void {
    this.ackedVersion = version
  }

  /** Returns whether the credit covers these bytes, and then spends it. */
  tryForward(bytes: number): boolean {
    if (bytes > this.forwardCreditBytes) return false
    this.forwardCreditBytes -= bytes
    return true
  }

  /** The peer has pulled these deltas. The rest of its window is its new credit. */
  pulled(deltas: readonly Delta[], windowBytes: number, own: OwnPeer, nowMs: number): void {
    this.forwardCreditBytes = deltas.some(isCut) ? 0 : windowBytes - entryBytesOf(deltas)
    const delta = deltas.find(({ name }) => name === own.name)
    if (delta !== undefined && this.pushed?.generation === own.generation) this.pushed.pulled(delta, windowBytes, nowMs)
  }
}

/** What one generation of this node has pushed to one peer. */
export class PushTarget {
  /** The peer was told that the writes up to this version exist. */
  toldVersion: number
  /** This node may send the peer this many more bytes before the peer pulls again. */
  creditBytes: number
  /** Paces the announcements while the credit does not suffice. */
  readonly announcements: Backoff
  readonly congestion: Congestion

  /** @param sentVersion The peer was sent the writes up to this version. */
  constructor(
    readonly generation: Generation,
    public sentVersion: number,
    settings: Settings,
  ) {
    this.toldVersion = sentVersion
    this.creditBytes = settings.initialWindowBytes
    this.announcements = new Backoff(settings.rumorDelayMs, settings.roundIntervalMs)
    this.congestion = new Congestion(settings)
  }

  batchReturned(version: number): void {
    this.sentVersion = Math.max(this.sentVersion, version)
  }

  /** Tells the peer of the writes up to a version. Returns whether the credit lets the writes themselves go. */
  tryPush(version: number, bytes: number, nowMs: number): boolean {
    const fits = bytes <= this.creditBytes
    this.toldVersion = version
    if (fits) {
      this.sentVersion = version
      this.creditBytes -= bytes
    } else this.announcements.failed(nowMs)
    return fits
  }

  pulled(delta: Delta, windowBytes: number, nowMs: number): void {
    this.sentVersion = Math.max(this.sentVersion, delta.toVersion)
    this.toldVersion = delta.senderMaxVersion
    this.creditBytes = isCut(delta) ? 0 : windowBytes - entryBytesOf([delta])
    // A first pull may have waited in a connection while the peer got the writes in another way, and then no second one follows.
    if (!isCut(delta) || !this.congestion.awaitsPull(nowMs)) this.announcements.succeeded()
    // After a cut answer the peer usually pulls again, and needs no announcement.
    if (isCut(delta)) this.announcements.failed(nowMs)
    this.congestion.pulled(delta.entries.length, isCut(delta), nowMs)
  }
}

/** A longer time between two pulls counts as this share of a round: one of the two processes may have stalled. */
const maxGapRounds = 0.25

/** The rate is an average over at most this many rounds. */
const memoryRounds = 4

/**
 * Decides whether the way to one peer is congested: for a whole round, the peer has pulled this node's writes and has never got all of
 * them. As in CoDel (Nichols and Jacobson 2012), only a backlog that persists counts, and not its size.
 *
 * Silence is no congestion. A peer that has stalled catches up at once, and one that has failed is no reason to wait.
 */
export class Congestion {
  /** When the peer last got an answer that was cut; `undefined` if it has got everything since. */
  #cutMs: number | undefined
  #behindMs = 0
  /** The writes that the peer has pulled lately, and the time that it took. */
  #writes = 0
  #spanMs = 0

  constructor(private readonly settings: Pick<Settings, 'roundIntervalMs' | 'exchangeTimeoutMs'>) {}

  /** Until when the way counts as congested, unless the peer pulls again; `-Infinity` if it is not. */
  get untilMs(): number {
    const { roundIntervalMs, exchangeTimeoutMs } = this.settings
    const isCongested = this.#cutMs !== undefined && this.#behindMs >= congestionRounds * roundIntervalMs
    return isCongested ? (this.#cutMs as number) + exchangeTimeoutMs : -Infinity
  }

  /** How many writes a second the peer takes while it is behind. */
  get writesPerSecond(): number {
    return this.#spanMs === 0 ? 0 : (1000 * this.#writes) / this.#spanMs
  }

  /** Whether the peer has lately got an answer that was cut, so that its next pull continues that one. */
  awaitsPull(nowMs: number): boolean {
    return nowMs - (this.#cutMs ?? -Infinity) <= this.settings.exchangeTimeoutMs
  }

  /** The peer has pulled so many writes. `isCut`: there are more. */
  pulled(writes: number, isCut: boolean, nowMs: number): void {
    const { roundIntervalMs } = this.settings
    const isContinued = this.awaitsPull(nowMs)
    const gapMs = nowMs - (this.#cutMs ?? -Infinity)
    this.#cutMs = isCut ? nowMs : undefined
    if (!isContinued) {
      this.#behindMs = 0
      this.#writes = 0
      this.#spanMs = 0
      return
    }
    const kept = Math.min(1, (memoryRounds * roundIntervalMs) / this.#spanMs)
    this.#behindMs += Math.min(gapMs, maxGapRounds * roundIntervalMs)
    this.#writes = kept * this.#writes + writes
    this.#spanMs = kept * this.#spanMs + gapMs
  }
}
