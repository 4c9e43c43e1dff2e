import { Backoff } from '../../../../lib/pure/pacing.js'
import type { Generation } from '../generation.js'
import { entryBytesOf, isTruncated } from '../maps/entry.js'
import type { Delta } from '../messages/message.js'
import type { OwnPeer } from '../own/own-peer.js'
import type { Settings } from '../settings.js'

/** A peer is congested if it has not caught up after this many rounds of pulls. */
const congestionRounds = 1

/** What this node has sent to one peer, and how much more it may send. */
export class SendState {
  pushed: Readonly<PushTarget> | undefined
  /** How much of our map the peer has, according to its last digest row for us. */
  ackedVersion = 0
  /** How many more bytes of writes we can forward before the peer has to pull again. */
  forwardCreditBytes: number

  constructor(private readonly settings: Settings) {
    this.forwardCreditBytes = settings.initialWindowBytes
  }

  /**
   * Returns the push state for this peer. We assume a new target got our last push; if not, it will pull those writes.
   */
  targeted({ generation, pushedVersion }: OwnPeer): Readonly<PushTarget> {
    if (this.pushed?.generation !== generation) this.pushed = new PushTarget(generation, pushedVersion, this.settings)
    return this.pushed
  }

  acknowledged(version: number): void {
    this.ackedVersion = version
    // A peer that has caught up in a round has nothing to pull, and only a pull would otherwise reset the backoff.
    if (this.pushed !== undefined && version >= this.pushed.toldVersion) this.pushed.announcements.succeeded()
  }

  /** Spends `bytes` of credit and returns true. If there isn't enough credit, spends nothing and returns false. */
  tryForward(bytes: number): boolean {
    if (bytes > this.forwardCreditBytes) return false
    this.forwardCreditBytes -= bytes
    return true
  }

  /** Records our answer to a pull. Whatever is left of the window becomes the new credit. */
  pulled(deltas: readonly Delta[], windowBytes: number, own: OwnPeer, nowMs: number): void {
    this.forwardCreditBytes = deltas.some(isTruncated) ? 0 : windowBytes - entryBytesOf(deltas)
    const delta = deltas.find(({ name }) => name === own.name)
    if (delta !== undefined && this.pushed?.generation === own.generation) this.pushed.pulled(delta, windowBytes, nowMs)
  }
}

/** What one generation of this node has pushed to one peer. */
export class PushTarget {
  /** The highest version we've announced to the peer. */
  toldVersion: number
  /** How many more bytes we can push before the peer has to pull again. */
  creditBytes: number
  /** Paces announcements while we're out of credit. */
  readonly announcements: Backoff
  readonly congestion: Congestion

  /** @param sentVersion The highest version whose writes we've sent to the peer. */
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

  /**
   * Records a push up to `version`. Returns whether there's enough credit to send the writes. If there isn't, we can
   * only announce them.
   */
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
    this.creditBytes = isTruncated(delta) ? 0 : windowBytes - entryBytesOf([delta])
    // Reset the announcement backoff when the peer catches up, and also on its first pull. That pull may have been
    // stuck in transit while the peer got the writes elsewhere. In that case, it won't pull again until we announce
    // more.
    if (!isTruncated(delta) || !this.congestion.awaitsPull(nowMs)) this.announcements.succeeded()
    // After a truncated answer, the peer usually pulls the rest unprompted, so delay the next announcement.
    if (isTruncated(delta)) this.announcements.failed(nowMs)
    this.congestion.pulled(delta.entries.length, isTruncated(delta), nowMs)
  }
}

/**
 * The interval between two pulls is counted as at most this many rounds. A longer one may just mean that one side
 * stalled.
 */
const maxIntervalRounds = 0.25

/** The rate is an average over at most this many rounds. */
const memoryRounds = 4

/**
 * Detects congestion on the path to one peer: it has been pulling our writes for a whole round without catching up. As
 * in CoDel (Nichols and Jacobson 2012), what matters is how long a backlog persists, not its size.
 *
 * Silence doesn't count as congestion. A stalled peer catches up quickly, and a failed one isn't worth waiting for.
 */
export class Congestion {
  /** When the peer last got a truncated answer, or `undefined` if it has since caught up. */
  #truncatedMs: number | undefined
  #behindMs = 0
  /** How many writes the peer pulled recently, and over how long. */
  #writes = 0
  #spanMs = 0

  constructor(private readonly settings: Pick<Settings, 'roundIntervalMs' | 'exchangeTimeoutMs'>) {}

  /** When the congestion will end unless the peer pulls again, or `-Infinity` if the path isn't congested. */
  get untilMs(): number {
    const { roundIntervalMs, exchangeTimeoutMs } = this.settings
    const isCongested = this.#truncatedMs !== undefined && this.#behindMs >= congestionRounds * roundIntervalMs
    return isCongested ? (this.#truncatedMs as number) + exchangeTimeoutMs : -Infinity
  }

  /** How many writes per second the peer pulls while it's behind. */
  get writesPerSecond(): number {
    return this.#spanMs === 0 ? 0 : (1000 * this.#writes) / this.#spanMs
  }

  /** Whether we expect another pull, because the peer recently got a truncated answer. */
  awaitsPull(nowMs: number): boolean {
    return nowMs - (this.#truncatedMs ?? -Infinity) <= this.settings.exchangeTimeoutMs
  }

  /** Records how many writes the peer pulled. `isTruncated` means that more remain. */
  pulled(writes: number, isTruncated: boolean, nowMs: number): void {
    const { roundIntervalMs } = this.settings
    const isContinued = this.awaitsPull(nowMs)
    const intervalMs = nowMs - (this.#truncatedMs ?? -Infinity)
    this.#truncatedMs = isTruncated ? nowMs : undefined
    if (!isContinued) {
      this.#behindMs = 0
      this.#writes = 0
      this.#spanMs = 0
      return
    }
    const kept = Math.min(1, (memoryRounds * roundIntervalMs) / this.#spanMs)
    this.#behindMs += Math.min(intervalMs, maxIntervalRounds * roundIntervalMs)
    this.#writes = kept * this.#writes + writes
    this.#spanMs = kept * this.#spanMs + intervalMs
  }
}
