import type { Environment } from '../environment.js'
import type { PeerName, Status } from '../messages/message.js'
import { maxHoldMs, renewalMarginMs } from '../tuning.js'
import type { Entry } from './entry.js'
import { type Lag, lagAfter } from './lag.js'

/** The parts of a peer's replica that decide whether its values are held. */
interface Writer {
  readonly status: Status
  readonly maxVersion: number
  readonly copy: { readonly isPartial: boolean }
  readonly lag: Lag | undefined
  readonly liveness: { readonly suspicion: object | undefined }
  readonly backPressure: object | undefined
}

/** Looks up writers by name. */
interface Writers {
  get(name: PeerName): Writer | undefined
  /** Whether a join is still copying the writer's values. */
  isCopying(name: PeerName): boolean
}

const noWriters: Writers = { get: () => undefined, isCopying: () => false }

/** A period in which we may have missed any writer's renewals. Values due after `fromMs` wait until we've caught up. */
interface Gap {
  /** The period's start and end, on the monotonic clock. */
  readonly fromMs: number
  readonly toMs: number
  /** When we give up waiting, in awake time. */
  readonly timeoutMs: number
}

/** How well we're keeping up with one writer. */
interface Reading {
  /** Like a replica's lag, but includes writes that haven't reached our sources. We can keep up with a slow relay. */
  backlog: Lag | undefined
  /** When a delta last took us further through the writer's map, in awake time. */
  advancedMs: number
  /** When the writer last told us its version directly, on the monotonic clock. */
  confirmedMs: number
  /** When the writer last told us how long our overdue values have left, in awake time. */
  answeredMs: number
  /** When we first asked it since then, in awake time; `Infinity` if we haven't. */
  askedMs: number
}

/**
 * Decides which values outlive their deadlines because we may not have read their renewals yet. Nothing else postpones
 * an expiry. There are four reasons for a hold:
 *
 * | reason             | holds               | until                                      | see              |
 * | ------------------ | ------------------- | ------------------------------------------ | ---------------- |
 * | a local pause      | all writers' values | the writers answer, or `maxHoldMs` is over | `paused`         |
 * | an observer's view | all writers' values | the next view                              | `viewTaken`      |
 * | a join             | one writer's values | the copy is whole                          | `isHeldByJoin`   |
 * | a backlog          | one writer's values | it clears, stalls or rules out a renewal   | `mayHideRenewal` |
 *
 * The last two exist because entries arrive in version order, so a renewal waits behind the rest of its writer's map.
 */
export class ExpiryHolds {
  /**
   * The gaps that are holding values, oldest first. Each has its own timeout. If every pause extended one shared
   * timeout, values would never expire on a node that keeps pausing.
   */
  #gaps: readonly Gap[] = []
  readonly #readings = new WeakMap<Writer, Reading>()
  /** Overdue values that their writers have since renewed or deleted. */
  readonly #replaced = new WeakSet<Entry>()

  constructor(
    private readonly environment: Pick<Environment, 'settings' | 'now'>,
    private readonly writers = noWriters,
  ) {}

  // Events

  /** Holds the values that fell due after a pause began, `idleMs` ago. */
  paused(idleMs: number): void {
    const { monotonicMs, awakeMs } = this.environment.now
    this.#gaps = [...this.#gaps, { fromMs: monotonicMs - idleMs, toMs: monotonicMs, timeoutMs: awakeMs + maxHoldMs }]
  }

  /** Ends a pause's hold once all of these writers have answered since that pause, or once the hold has timed out. */
  releaseAnswered(writers: readonly Writer[]): void {
    const { awakeMs } = this.environment.now
    const isOver = ({ toMs, timeoutMs }: Gap): boolean =>
      awakeMs >= timeoutMs || writers.every((writer) => this.#isConfirmedSince(writer, toMs))
    this.#gaps = this.#gaps.filter((gap) => !isOver(gap))
  }

  /** Holds the values that are due after an observer's view was taken, until the next view replaces it. */
  viewTaken(viewMs: number): void {
    this.#gaps = [{ fromMs: viewMs, toMs: Infinity, timeoutMs: Infinity }]
  }

  /** Records that a writer has reached this version. Also call it after every delta, which may clear the backlog. */
  heardOf(writer: Writer, version: number): void {
    const reading = this.#readingOf(writer)
    reading.backlog = lagAfter(reading.backlog, version, writer.maxVersion, this.environment.now.monotonicMs)
  }

  /** Records that a delta took us further through a writer's map. */
  advanced(writer: Writer): void {
    this.#readingOf(writer).advancedMs = this.environment.now.awakeMs
  }

  /** Records that a writer told us directly which version it had at `timeMs`, on the monotonic clock. */
  confirmed(writer: Writer, timeMs: number): void {
    const reading = this.#readingOf(writer)
    reading.confirmedMs = Math.max(reading.confirmedMs, timeMs)
  }

  /** Records that we asked a writer which of our overdue values have expired. */
  asked(writer: Writer): void {
    const reading = this.#readingOf(writer)
    reading.askedMs = Math.min(reading.askedMs, this.environment.now.awakeMs)
  }

  /** Records that a writer told us which of our overdue values have expired. */
  answered(writer: Writer): void {
    const reading = this.#readingOf(writer)
    reading.answeredMs = this.environment.now.awakeMs
    reading.askedMs = Infinity
  }

  /** Records a writer's deadline for an overdue value's key. If it's much later than ours, it's from a later write. */
  reported(entry: Entry, deadlineMs: number): void {
    if (deadlineMs > entry.deadlineMs + renewalMarginMs) this.#replaced.add(entry)
  }

  // Holds on all writers' values

  /** Whether a pause or an observer's view is holding values. */
  get isHoldingAll(): boolean {
    return this.#gaps.length > 0
  }

  /** When the oldest pause's hold times out, in awake time; `Infinity` if there is none. */
  get timeoutMs(): number {
    return this.#gaps[0]?.timeoutMs ?? Infinity
  }

  /** Whether we're in the first half of a hold, which is the time that writers get to answer. */
  get awaitsWriters(): boolean {
    return this.isHoldingAll && this.environment.now.awakeMs < this.timeoutMs - maxHoldMs / 2
  }

  /** Returns when the earliest pause began that we noticed in the last `withinMs` of awake time, if there is one. */
  recentPauseMs(withinMs: number): number | undefined {
    const { awakeMs } = this.environment.now
    return this.#gaps.find(({ timeoutMs }) => timeoutMs >= awakeMs + maxHoldMs - withinMs)?.fromMs
  }

  /** Whether a pause or an observer's view holds every value with this deadline, from any writer. */
  isHeldForAll(deadlineMs: number): boolean {
    return deadlineMs > (this.#gaps[0]?.fromMs ?? Infinity)
  }

  // Holds on one writer's values

  /** Whether a join holds all of a writer's values. The join fetches their renewals, so we don't ask for them. */
  isHeldByJoin(name: PeerName): boolean {
    return this.writers.isCopying(name)
  }

  /** Whether a value is held because of its own writer's unread entries. */
  isHeldByWriter(name: PeerName, deadlineMs: number): boolean {
    if (this.isHeldByJoin(name)) return true
    // This runs on every step, so skip the lookup unless the value is overdue.
    const writer = deadlineMs <= this.environment.now.monotonicMs ? this.writers.get(name) : undefined
    return writer !== undefined && this.mayHideRenewal(writer, deadlineMs)
  }

  /**
   * Whether an overdue value's renewal or deletion may be waiting in a backlog that we're working through. We stop
   * waiting if the backlog doesn't fit, if we get past the writes made by the deadline, or if it stalls for longer than
   * a live peer may pause.
   *
   * Neither of the last two proves anything while our copy is partial: each renewal moves the key to the end of the
   * backlog, and a backlog stalls while we read other writers'. We then rely on the writer to tell us when the value
   * expires (see `expireAbandonedLeases`), unless it stays silent for longer than it may pause, or is suspected
   * during a stall.
   */
  mayHideRenewal(writer: Writer, deadlineMs: number): boolean {
    const { backlog, advancedMs, answeredMs } = this.#readingOf(writer)
    if (backlog === undefined || writer.backPressure !== undefined) return false
    const { now, settings } = this.environment
    const maxStallMs = Math.max(settings.roundIntervalMs, writer.status === 'alive' ? settings.pauseToleranceMs : 0)
    const isAdvancing = now.awakeMs - advancedMs < maxStallMs
    // After an answer, the writer has nothing to say until we ask again on our next heartbeat.
    const silentMs = Math.min(now.monotonicMs - deadlineMs, now.awakeMs - answeredMs - settings.heartbeatIntervalMs)
    const mayAnswer = writer.status === 'alive' && (isAdvancing || writer.liveness.suspicion === undefined)
    const awaitsWriter = writer.copy.isPartial && mayAnswer && silentMs < maxStallMs
    return awaitsWriter || (isAdvancing && backlog.passedMs < deadlineMs)
  }

  /**
   * Whether we'd hold a value that fell due now, and the backlog advanced within the last half round. Once it stalls,
   * that leaves time to ask for renewals before the hold ends. A writer that's answering us and isn't suspected gets
   * half its pause tolerance instead, since one message can take over a round on a slow link.
   *
   * While our copy is partial, such a writer gets that long to answer, even during a stall. Asking it for renewals would
   * put a full message of writes ahead of the answer that the hold depends on.
   */
  isReadingBacklog(writer: Writer): boolean {
    const { now, settings } = this.environment
    const { advancedMs, answeredMs, askedMs } = this.#readingOf(writer)
    const waitingSinceMs = writer.copy.isPartial ? askedMs : Math.min(advancedMs, answeredMs)
    const mayBeSlow = writer.status === 'alive' && writer.liveness.suspicion === undefined
    const isSlow = mayBeSlow && now.awakeMs - waitingSinceMs < settings.pauseToleranceMs / 2
    const isPrompt = now.awakeMs - advancedMs < settings.roundIntervalMs / 2
    return (isPrompt || isSlow) && this.mayHideRenewal(writer, now.monotonicMs)
  }

  /** Whether we may have missed the renewal or deletion of a writer's value that's about to expire. */
  mayLackRenewals(writer: Writer): boolean {
    const [gap] = this.#gaps
    const recentMs = this.environment.now.monotonicMs - renewalMarginMs
    if (gap !== undefined) return !this.#isConfirmedSince(writer, Math.max(recentMs, gap.toMs))
    // A peer that left or failed can't confirm its version. The rumor about its status included its last known version,
    // so we only check that we've reached it.
    return writer.status === 'alive' ? !this.#isConfirmedSince(writer, recentMs) : writer.lag !== undefined
  }

  /** Whether to keep a value from other nodes, because its deadline may be outdated. */
  withholds(writer: Writer, deadlineMs: number): boolean {
    const { monotonicMs } = this.environment.now
    if (deadlineMs <= monotonicMs && this.mayHideRenewal(writer, deadlineMs)) return true
    return deadlineMs <= monotonicMs + renewalMarginMs && this.isHoldingAll && this.mayLackRenewals(writer)
  }

  /**
   * Whether to skip a held value in our deltas, as its writer does now that it has replaced the value. Withholding it
   * would block all the writer's later entries for as long as we stay behind.
   */
  skips(writer: Writer, entry: Entry): boolean {
    return writer.copy.isPartial && this.#replaced.has(entry)
  }

  /** Returns the time up to which we've read a writer's backlog, on the monotonic clock; `-Infinity` without one. */
  passedMs(name: PeerName): number {
    const writer = this.writers.get(name)
    return (writer && this.#readingOf(writer).backlog?.passedMs) ?? -Infinity
  }

  /** Whether our copy has everything that the writer had written by `timeMs`, on the monotonic clock. */
  #isConfirmedSince(writer: Writer, timeMs: number): boolean {
    return this.#readingOf(writer).confirmedMs >= timeMs && writer.lag === undefined
  }

  #readingOf(writer: Writer): Reading {
    const known = this.#readings.get(writer)
    if (known !== undefined) return known
    const reading = {
      backlog: undefined,
      advancedMs: -Infinity,
      confirmedMs: -Infinity,
      answeredMs: -Infinity,
      askedMs: Infinity,
    }
    this.#readings.set(writer, reading)
    return reading
  }
}
