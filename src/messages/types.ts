import type { Observable, ObservableInput, Subscription } from 'rxjs'
import type { PeerName } from '../index.js'
import type { AnswerOf, MessageSchema, QuestionOf } from './topics.js'

/** A message that arrived. */
export interface Received<T> {
  /** Who sent it. */
  readonly peer: PeerName
  readonly value: T
}

/** A message that was lost. With `gone` and `disconnected` it may have arrived, and only its confirmation is missing. */
export interface LostMessage {
  /** The peer that it was for; with `invalid`, the peer that sent it. */
  readonly peer: PeerName
  readonly topic: string
  /**
   * - `gone`: the peer is not alive, is unknown, or takes no messages.
   * - `full`: `maxQueuedBytes` wait for this peer already.
   * - `disconnected`: the connection could not be opened or broke, or the peer confirmed nothing for 10 s.
   * - `invalid`: a message from the peer does not fit the schema of this node.
   */
  readonly reason: 'gone' | 'full' | 'disconnected' | 'invalid'
  /** What happened, in words fit for a log. */
  readonly detail: string
}

/** How a request is made. */
export interface RequestOptions {
  /** How long to wait for the answer. Default 10000. */
  readonly timeoutMs?: number | undefined
}

/**
 * Messages between the nodes of a cluster: each arrives at most once, and those of one sender in the order in which they were sent.
 *
 * Values travel as `JSON.stringify` writes them, with binary parts (`Buffer`, typed arrays, `ArrayBuffer`) as they are; these arrive as
 * `Buffer`. A value that cannot travel throws a `ValueError`.
 */
export interface Messages {
  /** The port on which this node takes messages. */
  readonly port: number
  /** The live peers that take messages: the current ones to a new subscriber, then again after each change. */
  readonly peers$: Observable<ReadonlySet<PeerName>>
  /** The messages about a topic. Hot, no replay; completes when the node stops. */
  of$<T = unknown>(topic: string): Observable<Received<T>>
  /** Sends to all live peers. Not to this node itself. */
  broadcast(topic: string, value: unknown): void
  /** Sends to one peer, or to this node itself by its own name. Waits up to 3 s for gossip to bring the port of a new peer. */
  send(peer: PeerName, topic: string, value: unknown): void
  /**
   * Asks one peer, or this node itself. Cold: each subscription asks once, emits the answer and completes. Otherwise it errors
   * with a {@link RequestError}.
   *
   * @example messages.request<number>(gossip.owner(sku), 'price', sku).subscribe(console.log)
   */
  request<A = unknown>(
    peer: PeerName | undefined,
    topic: string,
    value: unknown,
    options?: RequestOptions,
  ): Observable<A>
  /**
   * Answers the requests about a topic with the first value of what `project` returns: an Observable, a promise or an array. An
   * error refuses the request, with its message. Returns how to end it.
   *
   * @throws `LifecycleError` if the topic is answered already.
   */
  // eslint-disable-next-line @typescript-eslint/no-unnecessary-type-parameters -- callers say what they expect, as with of$
  answer<Q = unknown, A = unknown>(
    topic: string,
    project: (value: Q, peer: PeerName) => ObservableInput<A>,
  ): Subscription
  /** Every message that was lost, also those that carry requests and answers. Hot, no replay. */
  readonly lost$: Observable<LostMessage>
  /** Sends what waits, for at most half a second, then closes all connections. The node's own end does it, too. Idempotent. */
  close(): Promise<void>
}

/** {@link Messages} whose topics and values a schema describes. */
export interface TypedMessages<S extends MessageSchema> extends Pick<Messages, 'port' | 'peers$' | 'lost$' | 'close'> {
  of$<K extends keyof S & string>(topic: K): Observable<Received<QuestionOf<S[K]>>>
  broadcast<K extends keyof S & string>(topic: K, value: QuestionOf<S[K]>): void
  send<K extends keyof S & string>(peer: PeerName, topic: K, value: QuestionOf<S[K]>): void
  request<K extends keyof S & string>(
    peer: PeerName | undefined,
    topic: K,
    value: QuestionOf<S[K]>,
    options?: RequestOptions,
  ): Observable<AnswerOf<S[K]>>
  answer<K extends keyof S & string>(
    topic: K,
    project: (value: QuestionOf<S[K]>, peer: PeerName) => ObservableInput<AnswerOf<S[K]>>,
  ): Subscription
}
