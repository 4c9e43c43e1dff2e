import { mergeMap, Observable, race, type Subscriber, Subscription, tap, throwError } from 'rxjs'
import type { Address } from '../../../lib/pure/address.js'
import { backoffMs } from '../../../lib/pure/backoff.js'
import { RecordLayer } from '../security/records.js'
import { answer$, type Connections, ignored } from './channel.js'
import type { ChannelContext, Greeted } from './peer-channel.js'

/** A connection that has had no answer for this time waits in the queue of a busy peer, or is stuck. */
const overdueMs = 2000
/** A connection keeps its place in that queue for this time, as one for gossip does by default. */
const maxQueuedMs = 120_000
/** The wait for a further connection grows with the number of those that wait. It helps only if a proxy has swallowed them. */
const redialBackoff = { firstMs: 10_000, maxMs: 40_000 }
/** An answered connection waits this long for an attempt. That outlasts the backoff of a service, but not the peer's handshake timeout. */
const spareMs = 2000

interface DialContext extends Pick<ChannelContext, 'keyring' | 'clock'> {
  readonly connections: Connections
}

interface DialledPeer {
  readonly at: Address
  readonly isAlive: () => boolean
  /** The peer has answered a connection, whether an attempt waits for it or not. */
  readonly answered: () => void
  /** No attempt and no connection is left. */
  readonly emptied: () => void
}

interface Attempt {
  readonly subscriber: Subscriber<Greeted>
  readonly accepted: () => void
}

interface Dial {
  readonly elapsedMs: () => number
  readonly running: Subscription
  /** Whether the peer's machine has accepted the connection. */
  isAccepted: boolean
}

const isOverdue = ({ isAccepted, elapsedMs }: Dial): boolean => isAccepted && elapsedMs() >= overdueMs

/**
 * The connections that a node opens for its channels to one peer, until the peer has answered their salt.
 *
 * A busy process accepts one connection in each turn of its event loop. If each attempt that times out left a connection in its queue,
 * that queue would only grow, and would keep gossip out, too. So a connection outlasts the attempt that opened it, and its answer goes to
 * the attempt that has waited longest by then.
 */
export class DirectDials {
  /** Each of these three has the oldest first. */
  readonly #attempts = new Set<Attempt>()
  readonly #dials = new Set<Dial>()
  /** The answered connections that no attempt has taken yet, with their timeouts. */
  readonly #spares = new Map<Greeted, Subscription>()
  #isClosed = false

  constructor(
    private readonly context: DialContext,
    private readonly peer: DialledPeer,
  ) {}

  /**
   * An `attempt$` that ends in a later turn. The subscriber limits its time.
   *
   * @param accepted Is called when the peer's machine has accepted a connection that may serve this attempt.
   */
  answer$(accepted: () => void): Observable<Greeted> {
    return new Observable((subscriber) => {
      const attempt = { subscriber, accepted }
      this.#attempts.add(attempt)
      const dials = [...this.#dials]
      const redialMs = backoffMs(dials.length, redialBackoff)
      if (dials.some(({ isAccepted }) => isAccepted)) accepted()
      if (this.#spares.size > 0) subscriber.add(this.#after(0, () => this.#handOver()))
      // Gossip finds out when a failed peer is back.
      else if (this.peer.isAlive() && dials.every(({ elapsedMs }) => elapsedMs() >= redialMs)) this.#dial()
      this.#adjust()
      return () => {
        this.#attempts.delete(attempt)
        this.#adjust()
      }
    })
  }

  /** The node stops. From now on, no connection outlasts the attempts. */
  close(): void {
    this.#isClosed = true
    for (const spare of this.#spares.keys()) this.#discard(spare)
    this.#adjust()
  }

  /** Opens a connection for each attempt, unless it would only wait behind an overdue one. Cancels those that have no place to keep. */
  #adjust(): void {
    const lacking = (): number => this.#attempts.size - this.#dials.size - this.#spares.size
    while (lacking() > 0 && ![...this.#dials].some(isOverdue)) this.#dial()
    for (const dial of [...this.#dials])
      if (this.#attempts.size === 0 && (this.#isClosed || !dial.isAccepted)) this.#cancel(dial)
    if (this.#attempts.size + this.#dials.size + this.#spares.size === 0) this.peer.emptied()
  }

  #dial(): void {
    const { connections, keyring, clock } = this.context
    const dial: Dial = { elapsedMs: clock.stopwatch(), running: new Subscription(), isAccepted: false }
    const records = new RecordLayer(keyring, 'channel', true)
    const accept = (): void => {
      dial.isAccepted = true
      for (const { accepted } of [...this.#attempts]) accepted()
    }
    const answered$ = connections.dial$(this.peer.at, accept).pipe(
      tap(accept),
      mergeMap((connection) => answer$(connection, records.saltRecord)),
    )
    const late$ = clock.timer$(maxQueuedMs).pipe(mergeMap(() => throwError(() => new Error('no answer'))))
    this.#dials.add(dial)
    dial.running.add(
      race(answered$, late$).subscribe({
        next: (answered) => this.#answered(dial, { ...answered, records }),
        error: (cause: unknown) => this.#failed(dial, cause),
      }),
    )
  }

  /** A process accepts connections in order, so an older connection that is overdue is stuck. */
  #answered(dial: Dial, greeted: Greeted): void {
    const dials = [...this.#dials]
    for (const stuck of dials.slice(0, dials.indexOf(dial)).filter(isOverdue)) this.#cancel(stuck)
    this.#dials.delete(dial)
    const discard = (): void => this.#discard(greeted)
    greeted.link.events = { ...ignored, closed: discard }
    this.#spares.set(greeted, this.#after(spareMs, discard))
    this.peer.answered()
    this.#handOver()
  }

  #failed(dial: Dial, cause: unknown): void {
    this.#dials.delete(dial)
    const [oldest] = this.#attempts
    oldest?.subscriber.error(cause)
    this.#adjust()
  }

  #handOver(): void {
    const [attempt] = this.#attempts
    const [spare] = this.#spares.keys()
    if (attempt !== undefined && spare !== undefined) {
      this.#attempts.delete(attempt)
      this.#release(spare)
      attempt.subscriber.next(spare)
      attempt.subscriber.complete()
    }
    this.#adjust()
  }

  #discard(spare: Greeted): void {
    this.#release(spare)
    spare.link.end()
    this.#adjust()
  }

  #release(spare: Greeted): void {
    this.#spares.get(spare)?.unsubscribe()
    this.#spares.delete(spare)
    spare.link.events = ignored
  }

  #cancel(dial: Dial): void {
    this.#dials.delete(dial)
    dial.running.unsubscribe()
  }

  #after(delayMs: number, work: () => void): Subscription {
    // eslint-disable-next-line rxjs-x/no-ignored-error -- a timer never errors
    return this.context.clock.timer$(delayMs).subscribe(work)
  }
}
