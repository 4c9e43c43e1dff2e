import type { PendingExchanges } from '../anti-entropy/pending-exchanges.js'
import type { Identity } from '../membership/identity.js'
import type { PeerTable } from '../membership/peer-table.js'
import type { Delta, Message } from '../protocol/message.js'
import type { Context, Input } from '../step.js'
import { PauseDetector } from './pause-detector.js'

/**
 * Keeps a slow node from blaming its peers, as in Lifeguard. Time in which this node was paused or overloaded does not count as the
 * silence of any peer.
 */
export class LocalHealth {
  /** Until then a message may have been waiting since before a pause of this node. */
  #backlogUntilMs = -Infinity
  /** The last exchange begun before that pause. */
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
   * entry is then out of date, so each delta ends before its first such entry. The next exchange brings the rest. A reply
   * to an exchange that began after the pause stays whole.
   */
  trusted<M extends Message>(message: M): M {
    if (!('deltas' in message) || this.context.now.monotonicMs >= this.#backlogUntilMs) return message
    if (message.type === 'reply' && message.exchange > this.#lastBeforePause) return message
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
