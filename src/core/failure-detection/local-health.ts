import type { PendingExchanges } from '../anti-entropy/pending-exchanges.js'
import type { Identity } from '../membership/identity.js'
import type { PeerTable } from '../membership/peer-table.js'
import type { Delta, Message } from '../protocol/message.js'
import type { Settings } from '../settings.js'
import type { Context, Input } from '../step.js'

/** Time that passed while one of this node's own timers was due, in milliseconds. */
export interface Delay {
  /** The part of the delay that was not reported before. */
  readonly newMs: number
  /** How long the process handled no input at all; 0 if it kept handling inputs. */
  readonly pausedMs: number
  /** How late this timer is, pauses excluded; 0 if the input is not a timer. */
  readonly lateMs: number
}

/**
 * Notices that this process was paused (garbage collection, a blocked event loop, a suspended machine) or is overloaded.
 *
 * A running node has a heartbeat each `heartbeatIntervalMs`, and an evaluation when one is due. Such a timer is late after
 * half an `evaluationIntervalMs`. If no other input was handled meanwhile, the process was paused. Otherwise it is overloaded.
 */
export class PauseDetector {
  readonly #toleranceMs: number
  readonly #heartbeatMs: number
  /** The time of the last input. */
  #lastMs: number
  /** The time of the last heartbeat or evaluation. */
  #timerMs: number
  /** The sum of the pauses since `#timerMs`. */
  #pausedMs = 0
  /** Delays up to that time were reported. */
  #reportedMs: number

  constructor(
    { evaluationIntervalMs, heartbeatIntervalMs }: Pick<Settings, 'evaluationIntervalMs' | 'heartbeatIntervalMs'>,
    nowMs: number,
  ) {
    this.#toleranceMs = evaluationIntervalMs / 2
    this.#heartbeatMs = heartbeatIntervalMs
    this.#lastMs = nowMs
    this.#timerMs = nowMs
    this.#reportedMs = nowMs
  }

  /** The time since the last input. */
  idleMs(nowMs: number): number {
    return nowMs - this.#lastMs
  }

  /**
   * To be called with each input. Returns `undefined` if no timer is late. `evaluationMs`: when the next evaluation was due; `isTimer`:
   * whether this input is a heartbeat or an evaluation.
   */
  notice(nowMs: number, evaluationMs: number, isTimer: boolean): Delay | undefined {
    const dueMs = Math.min(this.#timerMs + this.#heartbeatMs, evaluationMs)
    const delay = nowMs - dueMs > this.#toleranceMs ? this.#delay(nowMs, dueMs, isTimer) : undefined
    this.#lastMs = nowMs
    if (!isTimer) return delay
    this.#timerMs = nowMs
    this.#pausedMs = 0
    return delay
  }

  #delay(nowMs: number, dueMs: number, isTimer: boolean): Delay {
    const newMs = nowMs - Math.max(dueMs, this.#reportedMs)
    this.#reportedMs = nowMs
    const idleMs = nowMs - Math.max(dueMs, this.#lastMs)
    const pausedMs = idleMs > this.#toleranceMs ? idleMs : 0
    this.#pausedMs += pausedMs
    const lateMs = isTimer ? nowMs - Math.max(dueMs, this.#timerMs) - this.#pausedMs : 0
    return { newMs, pausedMs, lateMs }
  }
}

/**
 * Keeps a slow node from blaming its peers, as in Lifeguard. Time in which this node was paused or overloaded does not count as the
 * silence of any peer.
 */
export class LocalHealth {
  /** A message that arrives before this time may have been queued during a pause of this node. */
  #backlogUntilMs = -Infinity
  /** The number of the last exchange or pull that started before the pause. */
  #lastBeforePause = 0
  readonly #pauses: PauseDetector

  constructor(
    private readonly context: Context,
    private readonly peers: PeerTable,
    private readonly pending: PendingExchanges,
    private readonly identity: Identity,
  ) {
    const { settings, now } = context
    this.#pauses = new PauseDetector(settings, now.monotonicMs)
  }

  /** Call it with each input. Discounts pauses and overload. `evaluationMs` is the time at which the next evaluation is due. */
  noticePause(kind: Input['kind'], evaluationMs: number): void {
    const nowMs = this.context.now.monotonicMs
    const { heartbeatIntervalMs, evaluationIntervalMs } = this.context.settings
    const idleMs = this.#pauses.idleMs(nowMs)
    const delay = this.#pauses.notice(nowMs, evaluationMs, kind === 'heartbeat' || kind === 'evaluation')
    if (delay === undefined) return
    if (idleMs >= heartbeatIntervalMs + evaluationIntervalMs) {
      this.#backlogUntilMs = nowMs + evaluationIntervalMs
      this.#lastBeforePause = this.pending.last
    }
    if (delay.newMs > 0) this.#discount(delay.newMs)
    this.#report(delay.pausedMs, 'this node was paused for', 'look for what blocks the event loop')
    this.#report(delay.lateMs, 'this process is overloaded and its timers are late by', 'give it more CPU')
  }

  /**
   * Cuts the deltas of a message that may have been queued during a pause of this node. The remaining time of an expiring
   * entry is then out of date, so each delta ends before its first such entry. The node pulls the rest. The answer
   * to an exchange or a pull that began after the pause stays whole.
   */
  trusted<M extends Message>(message: M): M {
    if (!('deltas' in message) || this.context.now.monotonicMs >= this.#backlogUntilMs) return message
    const request = message.type === 'reply' ? message.exchange : message.type === 'deltas' ? message.pull : undefined
    if (request !== undefined && request > this.#lastBeforePause) return message
    return { ...message, deltas: message.deltas.map(untilOneExpires) }
  }

  #discount(ms: number): void {
    const nowMs = this.context.now.monotonicMs
    this.peers.shiftArrivals(ms, nowMs)
    this.pending.shift(ms, nowMs)
    this.identity.shift(ms, nowMs)
  }

  #report(ms: number, reason: string, advice: string): void {
    if (ms < this.context.settings.heartbeatIntervalMs) return
    const message = `${reason} ${Math.round(ms)} ms: no peer is blamed for that time; if it happens often, ${advice}`
    this.context.report({ kind: 'own-pause', message })
  }
}

/** The delta up to its first entry that expires. The peer's status stays, because a goodbye may not be repeated. */
const untilOneExpires = (delta: Delta): Delta => {
  const index = delta.entries.findIndex(({ kind, remainingMs }) => kind === 'set' && remainingMs !== Infinity)
  const first = delta.entries[index]
  return first === undefined
    ? delta
    : { ...delta, toVersion: first.version - 1, entries: delta.entries.slice(0, index) }
}
