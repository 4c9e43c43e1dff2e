import { Observable, type Subscriber, throwError, timeout } from 'rxjs'
import { type PeerName, ValueError } from '../index.js'
import { show } from '../lib/show.js'
import type { Context } from './context.js'
import type { Outbox } from './outbox.js'
import type { Cause } from './outgoing.js'
import { RequestError } from './request-error.js'
import type { Topics } from './topics.js'

interface Pending {
  readonly peer: PeerName
  readonly topic: string
  readonly subscriber: Subscriber<unknown>
}

const defaultTimeoutMs = 10_000
/** The limit of Node's timers. */
const maxTimeoutMs = 2 ** 31 - 1

/** The requests of this node that wait for an answer. */
export class Requests {
  readonly #pending = new Map<string, Pending>()
  #count = 0

  constructor(
    private readonly context: Context,
    private readonly topics: Topics,
    private readonly outbox: Outbox,
  ) {}

  /** Cold: sends the question once for each subscription. */
  make(peer: PeerName | undefined, topic: string, value: unknown, timeoutMs = defaultTimeoutMs): Observable<unknown> {
    if (!(timeoutMs >= 0 && timeoutMs <= maxTimeoutMs)) {
      throw new ValueError(`"timeoutMs" must be from 0 to ${maxTimeoutMs}, not ${show(timeoutMs)}`)
    }
    const question = this.topics.encode(topic, value)
    if (peer === undefined) return throwError(() => new RequestError('GONE', 'nobody to ask: this node has not joined'))
    const answer$ = new Observable<unknown>((subscriber) => {
      // The id contains the run, because an answer may arrive after a restart.
      const id = `${this.context.run}${(this.#count += 1)}`
      const cause = this.outbox.send(peer, topic, ['question', topic, question, id, Math.ceil(timeoutMs)])
      this.#pending.set(id, { peer, topic, subscriber })
      if (cause !== undefined) this.#fail(subscriber, peer, cause)
      return () => this.#pending.delete(id)
    })
    const tooLate$ = throwError(() => new RequestError('TIMEOUT', `${peer} did not answer within ${timeoutMs} ms`))
    return answer$.pipe(timeout({ first: timeoutMs, with: () => tooLate$, scheduler: this.context.scheduler }))
  }

  answered(peer: PeerName, id: string, value: unknown): void {
    const pending = this.#pending.get(id)
    if (pending?.peer !== peer) return
    const { subscriber, topic } = pending
    try {
      subscriber.next(this.topics.decode(topic, value, 'answer'))
      subscriber.complete()
    } catch (cause) {
      subscriber.error(new RequestError('REFUSED', `the answer of ${peer} does not fit: ${(cause as Error).message}`))
    }
  }

  refused(peer: PeerName, id: string, why: string): void {
    const pending = this.#pending.get(id)
    if (pending?.peer === peer) pending.subscriber.error(new RequestError('REFUSED', `${peer} refused: ${why}`))
  }

  failAll(peer: PeerName, cause: Cause): void {
    for (const pending of this.#pending.values()) if (pending.peer === peer) this.#fail(pending.subscriber, peer, cause)
  }

  /** The error comes at the end of the turn, so that `retry` cannot block the event loop. */
  #fail(subscriber: Subscriber<unknown>, peer: PeerName, { reason, detail }: Cause): void {
    const error = new RequestError(reason === 'full' ? 'REFUSED' : 'GONE', `no answer from ${peer}: ${detail}`)
    this.context.scheduler.schedule(() => subscriber.error(error))
  }
}
