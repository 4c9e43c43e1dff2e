import type { Generation } from '../generation.js'
import type { PeerName } from '../protocol/message.js'
import type { PeerGeneration } from '../state/fingerprint.js'
import { pausePerDelay, pausesPerRumor } from '../tuning.js'

/** A change of one peer's state. Changes within one pause count as one. */
interface Change {
  readonly atMs: number
  /** The version before the change. */
  readonly versionBefore: number
  wasPushed: boolean
}

/** The recent changes of one peer. */
interface Rumor {
  readonly generation: Generation
  pushesLeft: number
  /** Oldest first. */
  readonly changes: Change[]
}

/** A rumor to push now, with the versions from which its delta may start. */
export interface DueRumor extends PeerGeneration {
  /** The version `rumorOverlapMs` ago. A delta from there repeats recent writes, in case an earlier push was lost. */
  readonly overlapping: number
  /** The version before the first change that was never pushed; the same as `newest` if all were. */
  readonly unpushed: number
  /** The version before the newest change. */
  readonly newest: number
}

/**
 * The rumors that a node still has to push: rumor mongering with a counter (Demers et al. 1987, section 1.4).
 *
 * A push waits for a short pause, which collects more rumors. Each rumor is pushed a limited number of times. Anti-entropy delivers it
 * to the nodes that were missed.
 */
export class RumorQueue {
  readonly #rumors = new Map<PeerName, Rumor>()
  #nextPushMs = Infinity
  #notBeforeMs = -Infinity

  /** @param maxPauses Many rumors are collected for up to this many pauses. */
  constructor(
    private readonly pauseMs: number,
    private readonly maxPauseMs: number,
    private readonly overlapMs: number,
    private readonly maxPauses = 1,
  ) {}

  /** When the next push is due; `Infinity` for never. */
  get nextPushMs(): number {
    return this.#nextPushMs
  }

  has(name: PeerName): boolean {
    return this.#rumors.has(name)
  }

  /** Adds a change of a peer. `versionBefore`: the max version before the change. `pushes`: how many times to push it. */
  add({ name, generation }: PeerGeneration, versionBefore: number, nowMs: number, pushes: number): void {
    const known = this.#rumors.get(name)
    const rumor = known?.generation === generation ? known : { generation, pushesLeft: 0, changes: [] }
    const last = rumor.changes.at(-1)
    rumor.pushesLeft = pushes
    if (last === undefined || last.wasPushed || nowMs - last.atMs > this.pauseMs) {
      rumor.changes.push({ atMs: nowMs, versionBefore, wasPushed: false })
    }
    this.#rumors.set(name, rumor)
    this.#nextPushMs = Math.min(this.#nextPushMs, Math.max(nowMs + this.pauseMs, this.#notBeforeMs))
  }

  /** The rumors to push now, those that waited longest first. Call `pushed` for each that was sent; the others stay due. */
  takeDue(nowMs: number): DueRumor[] {
    return nowMs < this.#nextPushMs || this.#rumors.size === 0 ? [] : this.takeAll(nowMs)
  }

  /** All rumors, due or not. */
  takeAll(nowMs: number): DueRumor[] {
    this.#notBeforeMs = nowMs + this.#pauseAfter(nowMs - this.#nextPushMs)
    const due: DueRumor[] = []
    for (const [name, { generation, changes }] of this.#rumors) {
      this.#dropOld(changes, nowMs)
      const newest = changes.at(-1)?.versionBefore ?? 0
      const unpushed = changes.find(({ wasPushed }) => !wasPushed)?.versionBefore ?? newest
      due.push({ name, generation, overlapping: changes[0]?.versionBefore ?? 0, unpushed, newest })
    }
    this.#nextPushMs = this.#notBeforeMs
    return due
  }

  /** Counts one push of a rumor, and moves the rumor to the end of the queue. */
  pushed(name: PeerName): void {
    const rumor = this.#rumors.get(name)
    if (rumor === undefined) return
    this.#rumors.delete(name)
    for (const change of rumor.changes) change.wasPushed = true
    rumor.pushesLeft -= 1
    if (rumor.pushesLeft > 0) this.#rumors.set(name, rumor)
    else if (this.#rumors.size === 0) this.#nextPushMs = Infinity
  }

  /** Drops changes from before the overlap. One that was never pushed stays, because later deltas would leave a gap without it. */
  #dropOld(changes: Change[], nowMs: number): void {
    const isOld = (change: Change | undefined): boolean =>
      change?.wasPushed === true && change.atMs < nowMs - this.overlapMs
    while (changes.length > 1 && isOld(changes[0])) changes.shift()
  }

  #pauseAfter(delayMs: number): number {
    const pauses = Math.max(1, Math.min(this.maxPauses, pausesPerRumor * this.#rumors.size))
    return Math.max(pauses * this.pauseMs, Math.min(this.maxPauseMs, pausePerDelay * delayMs))
  }
}
