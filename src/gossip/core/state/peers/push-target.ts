import { Backoff } from '../../../../lib/pure/pacing.js'
import type { Generation } from '../generation.js'
import type { Settings } from '../settings.js'
import { congestionRounds } from '../tuning.js'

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

  /** The peer has pulled so many writes. `isCut`: there are more. */
  pulled(writes: number, isCut: boolean, nowMs: number): void {
    const { roundIntervalMs, exchangeTimeoutMs } = this.settings
    const gapMs = nowMs - (this.#cutMs ?? -Infinity)
    this.#cutMs = isCut ? nowMs : undefined
    if (gapMs > exchangeTimeoutMs) {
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
