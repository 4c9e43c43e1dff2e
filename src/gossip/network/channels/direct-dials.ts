import { mergeMap, Observable, race, type Subscriber, Subscription, tap, throwError } from 'rxjs'
import type { Address } from '../../../lib/pure/address.js'
import { backoffMs } from '../../../lib/pure/backoff.js'
import { RecordLayer } from '../security/records.js'
import { answer$, type Connections, ignored } from './channel.js'
import type { ChannelContext, Greeted } from './peer-channel.js'

/** A connection that goes unanswered this long is either stuck or waiting in a busy peer's accept queue. */
const overdueMs = 2000
/** How long we let a connection wait in the peer's accept queue. Matches the default for gossip connections. */
const maxQueuedMs = 120_000
/**
 * The delay before redialling grows with the number of connections that are already waiting. Opening another connection
 * only helps if a proxy accepted the earlier ones but never forwarded them.
 */
const redialBackoff = { firstMs: 10_000, maxMs: 40_000 }
/**
 * How long we keep an answered connection for a future attempt. This is longer than a service's backoff, so its next
 * retry can use the connection. It's shorter than the handshake timeout, after which the peer would close it.
 */
const spareMs = 2000

interface DialContext extends Pick<ChannelContext, 'keyring' | 'clock'> {
  readonly connections: Connections
}

interface DialledPeer {
  readonly at: Address
  /** When the peer last joined, recovered or restarted, or `undefined` if it isn't alive. */
  readonly aliveSinceMs: () => number | undefined
  /** Called when the peer answers a connection, even if no attempt is waiting for it. */
  readonly answered: () => void
  /** Called when no attempts or connections remain. */
  readonly emptied: () => void
}

interface Attempt {
  readonly subscriber: Subscriber<Greeted>
  readonly accepted: () => void
}

interface Dial {
  readonly elapsedMs: () => number
  /** The peer's `aliveSinceMs` when we dialled. */
  readonly aliveSinceMs: number | undefined
  readonly running: Subscription
  /** Whether the peer's machine has accepted the connection. */
  isAccepted: boolean
}

const isOverdue = ({ isAccepted, elapsedMs }: Dial): boolean => isAccepted && elapsedMs() >= overdueMs

/**
 * Manages outgoing channel connections to one peer, until the peer answers the first handshake record (our salt). An
 * attempt is one caller's wait for an answered connection, and a dial is a connection that hasn't been answered yet.
 *
 * A busy process accepts one connection per event loop turn. If every timed-out attempt abandoned a connection in that
 * process's accept queue, the queue would keep growing and block gossip, which uses the same port. Instead, connections
 * outlive the attempts that opened them, and each answered connection goes to the longest-waiting attempt.
 */
export class DirectDials {
  /** Attempts, dials and spares are all ordered oldest first. */
  readonly #attempts = new Set<Attempt>()
  readonly #dials = new Set<Dial>()
  /** Answered connections that no attempt has claimed yet, with their timeouts. */
  readonly #spares = new Map<Greeted, Subscription>()
  #isClosed = false

  constructor(
    private readonly context: DialContext,
    private readonly peer: DialledPeer,
  ) {}

  /**
   * Waits for an answered connection. Returns an `attempt$` that never finishes synchronously. The subscriber must
   * apply its own timeout.
   *
   * @param accepted Called when the peer's machine accepts a connection that this attempt could use.
   */
  answer$(accepted: () => void): Observable<Greeted> {
    return new Observable((subscriber) => {
      const attempt = { subscriber, accepted }
      this.#attempts.add(attempt)
      if ([...this.#dials].some(({ isAccepted }) => isAccepted)) accepted()
      if (this.#spares.size > 0) subscriber.add(this.#after(0, () => this.#handOver()))
      else if (this.#isRedialDue) this.#dial()
      this.#adjust()
      return () => {
        this.#attempts.delete(attempt)
        this.#adjust()
      }
    })
  }

  /** Called when the node stops. From then on, connections are closed as soon as no attempts remain. */
  close(): void {
    this.#isClosed = true
    for (const spare of this.#spares.keys()) this.#discard(spare)
    this.#adjust()
  }

  /**
   * We don't redial a failed peer, because gossip will detect when it's back. Once it is, we don't wait for the
   * connections from before, which a partition may have left half open.
   */
  get #isRedialDue(): boolean {
    const aliveSinceMs = this.peer.aliveSinceMs()
    const recent = [...this.#dials].filter((dial) => dial.aliveSinceMs === aliveSinceMs)
    const redialMs = backoffMs(this.#dials.size, redialBackoff)
    return aliveSinceMs !== undefined && recent.every(({ elapsedMs }) => elapsedMs() >= redialMs)
  }

  /**
   * Opens one connection per attempt, unless it would just queue behind an overdue one. Once no attempts remain,
   * cancels connections that haven't reached the peer's accept queue.
   */
  #adjust(): void {
    const lacking = (): number => this.#attempts.size - this.#dials.size - this.#spares.size
    while (lacking() > 0 && ![...this.#dials].some(isOverdue)) this.#dial()
    for (const dial of [...this.#dials])
      if (this.#attempts.size === 0 && (this.#isClosed || !dial.isAccepted)) this.#cancel(dial)
    if (this.#attempts.size + this.#dials.size + this.#spares.size === 0) this.peer.emptied()
  }

  #dial(): void {
    const { connections, keyring, clock } = this.context
    const dial: Dial = {
      elapsedMs: clock.stopwatch(),
      aliveSinceMs: this.peer.aliveSinceMs(),
      running: new Subscription(),
      isAccepted: false,
    }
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

  /**
   * Handles an answer. The peer accepts connections in order, so an older one can't still be in its accept queue. If
   * such a connection is overdue, it must be stuck, and we cancel it.
   */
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
