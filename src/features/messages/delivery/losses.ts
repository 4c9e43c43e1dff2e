import { type SchedulerLike, Subject, type Subscription } from 'rxjs'
import { paced } from '../../../lib/pure/operators.js'
import type { Namespace, PeerName } from '../../../gossip/index.js'
import { inEmptyContext } from '../../../lib/async-context.js'
import { show } from '../../../lib/show.js'
import type { OutgoingEnvelope } from './queue.js'
import type { Gap, LostMessage } from '../types.js'
import { type LossCause, UnreportedLosses } from './unreported-losses.js'

export type { LossCause }

export const causes = {
  closed: { reason: 'gone', detail: 'this Messages instance is closed' },
  gone: { reason: 'gone', detail: 'the peer has left, restarted or closed its Messages instance' },
  failed: { reason: 'gone', detail: 'the peer has failed' },
  abandoned: { reason: 'unreachable', detail: 'this node shut down while the peer was considered failed' },
  full: { reason: 'full', detail: 'the queue has reached its share of "maxUnackedBytes"' },
} satisfies Record<string, LossCause>

interface LossCount {
  readonly kind: 'messages-lost' | 'messages-missed'
  /** `undefined` for broadcasts that we dropped before we knew their recipients. */
  readonly peer: PeerName | undefined
  readonly explanation: string
  count: number
}

/** The first loss is reported immediately. Later ones are aggregated over this interval. */
const reportIntervalMs = 10_000

const advice: Readonly<Record<LossCause['reason'], string>> = {
  gone: 'messages.peers$ lists the peers that accept messages',
  full: 'use sendPaced or broadcastPaced, or raise the limit',
  unreachable:
    'the peer may be down, paused or short of CPU; if it is healthy, check that this node can open TCP connections to it and that the path MTU allows large packets',
  invalid: 'use compatible schemas and releases on all nodes',
}
/** A receiver isn't told why a sender dropped messages. */
const droppedBySender =
  'the peer dropped them, for example because its queue was full (its own warnings give the cause)'
const gapAdvice = 'subscribe to gaps$ to recover from missed messages'

/**
 * Reports lost messages. `lost$` emits once per message, `gaps$` emits once per gap, and the node's `diagnostics$`
 * emits totals.
 */
export class Losses {
  readonly #lost = new Subject<LostMessage>()
  readonly #gaps = new Subject<Gap>()
  #unreported = new UnreportedLosses()
  readonly #lossCounts = new Map<string, LossCount>()
  readonly #counted = new Subject<void>()
  readonly #reports: Subscription

  readonly lost$ = this.#lost.asObservable()
  readonly gaps$ = this.#gaps.asObservable()

  constructor(
    private readonly namespace: Namespace,
    private readonly scheduler: SchedulerLike,
  ) {
    const pace = { delayMs: 0, pauseMs: () => reportIntervalMs, hasWork: () => this.#lossCounts.size > 0 }
    this.#reports = this.#counted.pipe(paced(pace, scheduler)).subscribe(() => this.#reportCounts())
  }

  /** Reports an envelope that we dropped. Calls are ignored, because they fail with their own error. */
  lost(peer: PeerName, { topic, kind }: OutgoingEnvelope, cause: LossCause): void {
    if (topic === undefined) return
    this.notify(peer, topic, cause, 1)
    // Skip the diagnostic, since every deploy has broadcasts in flight to processes that are exiting.
    if (kind !== 'message' && cause.reason === 'gone') return
    this.#count('messages-lost', peer, 1, `${cause.detail}; ${advice[cause.reason]}`)
  }

  /** Counts a broadcast that didn't fit before we knew its recipients. Call `notify` for each of them later. */
  lostBeforeJoining(): void {
    this.#count('messages-lost', undefined, 1, `${causes.full.detail}; ${advice.full}`)
  }

  /** Emits on `lost$`, without a diagnostic. */
  notify(peer: PeerName, topic: string, cause: LossCause, count: number): void {
    // Notify subscribers in a later turn. We may be in the middle of a `send`, and a subscriber that sends again would
    // re-enter the queues.
    if (this.#unreported.isEmpty) this.scheduler.schedule(() => this.#emitLost())
    this.#unreported.add(peer, topic, cause, count)
  }

  /** Reports a gap in a peer's messages. Gaps of unknown size don't get a diagnostic, since every crash causes one. */
  missed({ peer, count }: Gap, cause = droppedBySender): void {
    if (peer !== undefined && count !== undefined) this.#count('messages-missed', peer, count, `${cause}; ${gapAdvice}`)
    inEmptyContext(() => this.#gaps.next({ peer, count }))
  }

  /**
   * Reports a message that failed validation. We count the loss before notifying subscribers, because one of them may
   * call `close`, and losses counted after that are never reported.
   */
  invalid(peer: PeerName, topic: string, detail: string): void {
    this.#count('messages-missed', peer, 1, `a value on topic ${show(topic)} is invalid (${detail}); ${advice.invalid}`)
    inEmptyContext(() => this.#lost.next({ peer, topic, reason: 'invalid', detail }))
    inEmptyContext(() => this.#gaps.next({ peer, count: 1 }))
  }

  delayed(peer: PeerName, detail: string): void {
    const message = `messages for ${peer} are delayed: ${detail}; ${advice.unreachable}`
    this.namespace.report({ kind: 'messages-delayed', peer, message })
  }

  close(): void {
    this.#reports.unsubscribe()
    this.#emitLost()
    this.#reportCounts()
    this.#lost.complete()
    this.#gaps.complete()
  }

  #emitLost(): void {
    const unreported = this.#unreported
    this.#unreported = new UnreportedLosses()
    if (this.#lost.observed) unreported.forEach((message) => inEmptyContext(() => this.#lost.next(message)))
  }

  #count(kind: LossCount['kind'], peer: PeerName | undefined, count: number, explanation: string): void {
    const key = `${kind} ${peer ?? ''}`
    this.#lossCounts.getOrInsert(key, { kind, peer, explanation, count: 0 }).count += count
    this.#counted.next()
  }

  #reportCounts(): void {
    const lossCounts = [...this.#lossCounts.values()]
    this.#lossCounts.clear()
    for (const { kind, peer, count, explanation } of lossCounts) {
      const messages = count === 1 ? '1 message' : `${count} messages`
      const what = kind === 'messages-lost' ? `lost ${messages} for` : `missed ${messages} from`
      if (peer !== undefined)
        this.namespace.report({ kind, peer, count, message: `this node ${what} ${peer}: ${explanation}` })
      else
        this.namespace.report({
          kind,
          count,
          message: `this node ${what} all peers before it had joined: ${explanation}`,
        })
    }
  }
}
