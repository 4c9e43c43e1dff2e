import { type SchedulerLike, Subject, type Subscription } from 'rxjs'
import { paced } from '../../core/lib/operators.js'
import type { Namespace, PeerName } from '../../index.js'
import { inEmptyContext } from '../../lib/async-context.js'
import { show } from '../../lib/show.js'
import type { Parcel } from './queue.js'
import type { Gap, LostMessage } from '../types.js'

export type Cause = Pick<LostMessage, 'reason' | 'detail'>

export const causes = {
  closed: { reason: 'gone', detail: 'the messages of this node are closed' },
  gone: { reason: 'gone', detail: 'the peer has left, restarted or closed its messages' },
  failed: { reason: 'gone', detail: 'the peer has failed' },
  abandoned: { reason: 'unreachable', detail: 'this node has ended while the peer counted as failed' },
  full: { reason: 'full', detail: 'the queue has reached its share of "maxUnconfirmedBytes"' },
} satisfies Record<string, Cause>

interface Tally {
  readonly kind: 'messages-lost' | 'messages-missed'
  readonly peer: PeerName
  readonly explanation: string
  count: number
}

/** The first loss becomes a diagnostic at once. Further ones are summed up for this long. */
const reportIntervalMs = 10_000

const advice: Readonly<Record<Cause['reason'], string>> = {
  gone: 'messages.peers$ lists the peers that take messages',
  full: 'use sendPaced or broadcastPaced, or raise the limit',
  unreachable:
    'unless the peer has crashed, check that this node can open TCP connections to its address, and that the MTU of the path lets large packets through',
  invalid: 'use compatible schemas and releases on all nodes',
}
const gapAdvice = 'it could not reach this node in time; subscribe to gaps$ to repair the effects'

/** Reports lost messages: one by one on `lost$`, by gap on `gaps$`, and summed up on the `diagnostics$` of the gossip node. */
export class Losses {
  readonly #lost = new Subject<LostMessage>()
  readonly #gaps = new Subject<Gap>()
  readonly #unreported: LostMessage[] = []
  readonly #tallies = new Map<string, Tally>()
  readonly #tallied = new Subject<void>()
  readonly #reports: Subscription

  readonly lost$ = this.#lost.asObservable()
  readonly gaps$ = this.#gaps.asObservable()

  constructor(
    private readonly keys: Namespace,
    private readonly scheduler: SchedulerLike,
  ) {
    const pace = { delayMs: 0, pauseMs: () => reportIntervalMs, hasWork: () => this.#tallies.size > 0 }
    this.#reports = this.#tallied.pipe(paced(pace, scheduler)).subscribe(() => this.#reportTallies())
  }

  /** This node gave up a parcel. Calls are left out: they end with an error. */
  lost(peer: PeerName, { topic, isToMany }: Parcel, cause: Cause): void {
    if (topic === undefined) return
    // No subscriber runs during a `send`, because it may send again.
    if (this.#unreported.length === 0) this.scheduler.schedule(() => this.#emitLost())
    this.#unreported.push({ peer, topic, ...cause })
    // In every deploy, broadcasts are on their way to processes that end.
    if (isToMany && cause.reason === 'gone') return
    this.#tally('messages-lost', peer, 1, `${cause.detail}; ${advice[cause.reason]}`)
  }

  /** Messages of a peer are missing. A gap that may be empty causes no diagnostic, because each crash causes one. */
  missed({ peer, count }: Gap): void {
    if (peer !== undefined && count !== undefined) this.#tally('messages-missed', peer, count, gapAdvice)
    inEmptyContext(() => this.#gaps.next({ peer, count }))
  }

  /** A message of a peer fails validation. It counts before the subscribers run, because they may close the messages. */
  invalid(peer: PeerName, topic: string, detail: string): void {
    this.#tally('messages-missed', peer, 1, `a value about ${show(topic)} is invalid (${detail}); ${advice.invalid}`)
    inEmptyContext(() => this.#lost.next({ peer, topic, reason: 'invalid', detail }))
    inEmptyContext(() => this.#gaps.next({ peer, count: 1 }))
  }

  delayed(peer: PeerName, detail: string): void {
    const message = `messages for ${peer} wait: ${detail}; ${advice.unreachable}`
    this.keys.report({ kind: 'messages-delayed', peer, message })
  }

  close(): void {
    this.#reports.unsubscribe()
    this.#emitLost()
    this.#reportTallies()
    this.#lost.complete()
    this.#gaps.complete()
  }

  #emitLost(): void {
    for (const message of this.#unreported.splice(0)) inEmptyContext(() => this.#lost.next(message))
  }

  #tally(kind: Tally['kind'], peer: PeerName, count: number, explanation: string): void {
    const key = `${kind} ${peer}`
    const tally = this.#tallies.get(key)
    if (tally === undefined) this.#tallies.set(key, { kind, peer, explanation, count })
    else tally.count += count
    this.#tallied.next()
  }

  #reportTallies(): void {
    const tallies = [...this.#tallies.values()]
    this.#tallies.clear()
    for (const { kind, peer, count, explanation } of tallies) {
      const messages = count === 1 ? '1 message' : `${count} messages`
      const what = kind === 'messages-lost' ? `lost ${messages} for` : `missed ${messages} from`
      this.keys.report({ kind, peer, count, message: `this node ${what} ${peer}: ${explanation}` })
    }
  }
}
