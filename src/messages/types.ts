import type { Observable, Subscription } from 'rxjs'
import type { PeerName } from '../index.js'
import type { AnswerOf, MessageSchema, QuestionOf } from './topics.js'

/** A message that has arrived. */
export interface ReceivedMessage<T> {
  /** The sender. */
  readonly peer: PeerName
  readonly value: T
}

/** A message that was lost. With `gone` and `unreachable` it may have arrived, and only its confirmation is missing. */
export interface LostMessage {
  /** The receiver; with `invalid`, the sender. */
  readonly peer: PeerName
  readonly topic: string
  /**
   * - `gone`: the peer has left or restarted, takes no messages, or has failed and was `unreachable` before.
   * - `full`: the queue for the peer has reached its limit.
   * - `unreachable`: the peer has confirmed nothing for 45 s.
   * - `invalid`: a message from the peer does not fit the schema of this node.
   */
  readonly reason: 'gone' | 'full' | 'unreachable' | 'invalid'
  /** What happened, in words fit for a log. */
  readonly detail: string
}

/** This node has missed consecutive messages of a peer, about any topics. */
export interface Gap {
  readonly peer: PeerName
  /** The number of messages. It is 1 if the peer had forgotten this node and no longer knows the number. */
  readonly count: number
}

/** How a request is made. */
export interface RequestOptions {
  /**
   * How long to wait for the answer, from 0 to 2 ** 31 - 1.
   *
   * @defaultValue 10_000
   */
  readonly timeoutMs?: number | undefined
}

/** The second argument of a handler. */
export interface Caller {
  readonly peer: PeerName
  /** Aborts when the call ends early: the caller unsubscribes, times out, leaves or fails, or gets an error. */
  readonly signal: AbortSignal
}

/** Returns the answer or a promise of it. An Observable cannot travel as a value, so its first value is the answer. */
export type RequestHandler<Q, A> = (value: Q, caller: Caller) => A | PromiseLike<A> | Observable<A>

/** Returns the values of a stream. */
export type StreamHandler<Q, A> = (
  value: Q,
  caller: Caller,
) => Observable<A> | AsyncIterable<A> | PromiseLike<Observable<A> | AsyncIterable<A>>

/**
 * Messages between the nodes of a cluster. Those of one sender arrive once and in order, also after an interruption of up to 30 s.
 * Otherwise the sender sees the loss on `lost$`, and the receiver on `gaps$`.
 *
 * Values travel as `JSON.stringify` writes them. `undefined` arrives as `undefined`. Binary parts (`Buffer`, typed arrays,
 * `ArrayBuffer`) arrive as `Buffer`. A value that cannot travel causes a `ValueError`.
 */
export interface Messages {
  /** The live peers that take messages: the current ones to a new subscriber, then again after each change. */
  readonly peers$: Observable<ReadonlySet<PeerName>>
  /** Every lost message, once for each receiver. Requests and streams end with an error instead. Hot, no replay. */
  readonly lost$: Observable<LostMessage>
  /**
   * Emits where messages of a peer are missing, before its next message. Hot, no replay.
   *
   * @example messages.gaps$.subscribe(() => cache.clear())
   */
  readonly gaps$: Observable<Gap>

  /** The messages about a topic. Hot, no replay; completes when the node stops. */
  of$<T = unknown>(topic: string): Observable<ReceivedMessage<T>>
  /**
   * Sends to one peer, or to this node by its own name. The message waits up to 3 s for gossip to list a new peer. A list of peers is
   * a broadcast to these only: the node encodes the value once.
   */
  send(peer: PeerName | readonly PeerName[], topic: string, value?: unknown): void
  /** Sends to all peers that take messages, but not to this node. A failed peer gets the message if it recovers in time. */
  broadcast(topic: string, value?: unknown): void
  /**
   * Like `send`, but a full queue does not lose the message. Resolves when the queue has room for the next one. Await it, or the queue
   * has no limit.
   *
   * @example for (const row of rows) await messages.sendPaced(peer, 'row', row)
   */
  sendPaced(peer: PeerName, topic: string, value?: unknown): Promise<void>
  /** Like `sendPaced` for all peers. The slowest peer sets the pace. */
  broadcastPaced(topic: string, value?: unknown): Promise<void>

  /**
   * Asks one peer, or this node. Cold: each subscription asks once, emits the answer and completes. Otherwise it errors with a
   * {@link RequestError}. Unsubscribing cancels the handler.
   *
   * @example messages.request<number>(gossip.owner(sku), 'price', sku).subscribe(console.log)
   */
  request<A = unknown>(
    peer: PeerName | undefined,
    topic: string,
    value?: unknown,
    options?: RequestOptions,
  ): Observable<A>
  /**
   * Like `request`, to the least busy node that answers the topic, which may be this one. Peers that drain are left out. It tries another node only if the handler has
   * certainly not started. While no node is available, it waits until its timeout.
   */
  requestAny<A = unknown>(topic: string, value?: unknown, options?: RequestOptions): Observable<A>
  /**
   * Answers the requests about a topic. An error of the handler reaches the caller as `REFUSED`, with its message. Unsubscribing
   * removes the handler, and lets running calls finish.
   *
   * @throws `LifecycleError` if the topic has a handler already, `ValueError` if the node cannot publish a key for the topic.
   * @example messages.answer('price', (sku: string, { signal }) => lookUpPrice(sku, signal))
   */
  answer<Q = unknown, A = unknown>(topic: string, handler: RequestHandler<Q, A>): Subscription

  /**
   * Subscribes to an Observable in another process. Cold: each subscription calls the peer's handler. Values, completion and
   * unsubscription cross the network. The stream never omits a value: it errors with a {@link RequestError} instead.
   *
   * @example symbol$.pipe(switchMap((symbol) => messages.stream<number>(peer, 'ticks', symbol)))
   */
  stream<A = unknown>(peer: PeerName | undefined, topic: string, value?: unknown): Observable<A>
  /** Like `stream`, from a node that is chosen as for `requestAny`. While no node is available, it waits up to 10 s. */
  streamAny<A = unknown>(topic: string, value?: unknown): Observable<A>
  /**
   * Like `answer`, for streams. A slow receiver pauses an async iterable. An Observable cannot pause, so its stream ends with `OVERFLOW`
   * when the queue is full.
   *
   * @example messages.answerStream('file', (name: string, { signal }) => createReadStream(pathOf(name), { signal }))
   */
  answerStream<Q = unknown, A = unknown>(topic: string, handler: StreamHandler<Q, A>): Subscription

  /** Cancels the handlers, sends what waits for at most 500 ms, and closes. The end of the gossip node does it, too. Idempotent. */
  close(): Promise<void>
}

/** {@link Messages} whose topics and values a schema describes. */
export interface TypedMessages<S extends MessageSchema> extends Pick<Messages, 'peers$' | 'lost$' | 'gaps$' | 'close'> {
  of$<K extends keyof S & string>(topic: K): Observable<ReceivedMessage<QuestionOf<S[K]>>>
  send<K extends keyof S & string>(peer: PeerName | readonly PeerName[], topic: K, value: QuestionOf<S[K]>): void
  broadcast<K extends keyof S & string>(topic: K, value: QuestionOf<S[K]>): void
  sendPaced<K extends keyof S & string>(peer: PeerName, topic: K, value: QuestionOf<S[K]>): Promise<void>
  broadcastPaced<K extends keyof S & string>(topic: K, value: QuestionOf<S[K]>): Promise<void>
  request<K extends keyof S & string>(
    peer: PeerName | undefined,
    topic: K,
    value: QuestionOf<S[K]>,
    options?: RequestOptions,
  ): Observable<AnswerOf<S[K]>>
  requestAny<K extends keyof S & string>(
    topic: K,
    value: QuestionOf<S[K]>,
    options?: RequestOptions,
  ): Observable<AnswerOf<S[K]>>
  answer<K extends keyof S & string>(topic: K, handler: RequestHandler<QuestionOf<S[K]>, AnswerOf<S[K]>>): Subscription
  stream<K extends keyof S & string>(
    peer: PeerName | undefined,
    topic: K,
    value: QuestionOf<S[K]>,
  ): Observable<AnswerOf<S[K]>>
  streamAny<K extends keyof S & string>(topic: K, value: QuestionOf<S[K]>): Observable<AnswerOf<S[K]>>
  answerStream<K extends keyof S & string>(
    topic: K,
    handler: StreamHandler<QuestionOf<S[K]>, AnswerOf<S[K]>>,
  ): Subscription
}
