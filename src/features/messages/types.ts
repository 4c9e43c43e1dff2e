import type { Observable, Subscription } from 'rxjs'
import type { PeerName } from '../../gossip/index.js'

/** Strings that travel beside a value, such as a tenant or a trace context. No schema applies to them. */
export type MessageHeaders = Readonly<Record<string, string>>

/** A message that has arrived. */
export interface ReceivedMessage<T> {
  /** The sender. */
  readonly peer: PeerName
  readonly value: T
  /** Absent unless the sender gave headers. */
  readonly headers?: MessageHeaders
}

/** A message that was lost. With `gone` and `unreachable` it may have arrived, and only its acknowledgement is missing. */
export interface LostMessage {
  /** The receiver; for a message that fails validation, the sender. */
  readonly peer: PeerName
  readonly topic: string
  /**
   * - `gone`: the peer has left or restarted, takes no messages, or has failed and was `unreachable` before.
   * - `full`: the queue for the peer has reached its limit.
   * - `unreachable`: the peer has acknowledged nothing for 45 s.
   * - `invalid`: a message from the peer fails validation by the schema of this node, or the peer's messages have another format.
   */
  readonly reason: 'gone' | 'full' | 'unreachable' | 'invalid'
  /** What happened, in words fit for a log. */
  readonly detail: string
}

/** This node has missed messages about any topics, or may have missed some. */
export interface Gap {
  /** The sender. `undefined` after this node was paused for so long that a sender may have started and ended meanwhile. */
  readonly peer: PeerName | undefined
  /** How many messages are missing. `undefined` if the sender cannot tell, for example after a crash: there may be none. */
  readonly count: number | undefined
}

/** How a message is sent, or a stream is opened. */
export interface SendOptions {
  readonly headers?: MessageHeaders | undefined
}

/** How a broadcast is sent. */
export interface BroadcastOptions extends SendOptions {
  /** Whether the subscribers on this node get the message, too. Default `false`. */
  readonly includeSelf?: boolean | undefined
}

/** How a request is made. */
export interface RequestOptions extends SendOptions {
  /** How long to wait for the response, from 0 to 2 ** 31 - 1 ms. Default `10_000`. */
  readonly timeoutMs?: number | undefined
}

/** The second argument of a handler. */
export interface Caller {
  readonly peer: PeerName
  /** Empty unless the caller gave headers. */
  readonly headers: MessageHeaders
  /** Aborts when the call ends early: the caller unsubscribes, times out, leaves or fails, or gets an error. */
  readonly signal: AbortSignal
}

/** Returns the response or a promise of it. An Observable cannot travel as a value, so its first value is the response. */
export type RequestHandler<Q, R> = (value: Q, caller: Caller) => R | PromiseLike<R> | Observable<R>

/** Returns the values of a stream. */
export type StreamHandler<Q, R> = (
  value: Q,
  caller: Caller,
) => Observable<R> | AsyncIterable<R> | PromiseLike<Observable<R> | AsyncIterable<R>>

/**
 * Messages between the nodes of a cluster. Those of one sender arrive once and in order, also after an interruption of up to 30 s.
 * Otherwise the sender sees the loss on `lost$`, and the receiver on `gaps$`. Messages and calls wait until this node has joined.
 *
 * A value is JSON or `undefined`, and may contain binary parts (`Buffer`, typed arrays, `ArrayBuffer`), which arrive as `Buffer`. A
 * method throws a `ValueError` for a value that would arrive changed, such as a `Map` or a `Date`, or that nests 1,000 levels deep.
 * It throws an `UnknownKeyError` for a topic that begins with a NUL character, because such topics are reserved.
 *
 * Handlers and the subscribers of `of$` run in an empty `AsyncLocalStorage` context. The subscriber of a call keeps its own.
 */
export interface Messages extends AsyncDisposable {
  /** Emits the live peers that take messages: first the current ones, and then again after each change. */
  readonly peers$: Observable<ReadonlySet<PeerName>>
  /** Every lost message, once for each receiver. Requests and streams end with an error instead. Hot, no replay. */
  readonly lost$: Observable<LostMessage>
  /**
   * Emits where messages of a peer are missing: before its next message, or after its end. Hot, no replay.
   *
   * @example messages.gaps$.subscribe(() => cache.clear())
   */
  readonly gaps$: Observable<Gap>

  /**
   * Resolves once the node has joined, and each later broadcast of a peer either arrives or shows on `gaps$`.
   *
   * Rejects with a `LifecycleError` if the messages close before, or with the error that kept them from opening.
   */
  ready(): Promise<void>

  /** The messages about a topic. Hot, no replay; completes when the messages close. */
  of$<T = unknown>(topic: string): Observable<ReceivedMessage<T>>
  /**
   * Sends to one peer, or to this node by its own name. The message waits up to 3 s for gossip to list a new peer. For a list of peers,
   * the node encodes the value once.
   */
  send(peer: PeerName | readonly PeerName[], topic: string, value?: unknown, options?: SendOptions): void
  /** Sends to all peers that take messages. A failed peer gets the message if it recovers in time. */
  broadcast(topic: string, value?: unknown, options?: BroadcastOptions): void
  /**
   * Like `send`, with backpressure: a full queue does not lose the message, and the promise resolves when the queue has room for the
   * next one. Await it, or the queue has no limit.
   *
   * @example for (const row of rows) await messages.sendPaced(peer, 'row', row)
   */
  sendPaced(peer: PeerName, topic: string, value?: unknown, options?: SendOptions): Promise<void>
  /** Like `sendPaced` for all peers. The slowest peer sets the pace. */
  broadcastPaced(topic: string, value?: unknown, options?: BroadcastOptions): Promise<void>

  /**
   * Asks one peer, or this node. Cold: each subscription asks once, emits the response and completes. Otherwise it errors with a
   * {@link RequestError}. Unsubscribing cancels the handler.
   *
   * @throws `ValueError` at once if this node refuses the value or an option. Wrap the call in `defer` to get that error in the stream.
   * @example const price = await firstValueFrom(messages.request<number>(gossip.owner(sku), 'price', sku))
   */
  request<R = unknown>(
    peer: PeerName | undefined,
    topic: string,
    value?: unknown,
    options?: RequestOptions,
  ): Observable<R>
  /**
   * Like `request`, to the least busy ready node that answers the topic, which may be this one. A node whose calls fail gets fewer. The
   * call moves to another node only if its handler has not run. While no node is available, it waits until its timeout.
   */
  requestAny<R = unknown>(topic: string, value?: unknown, options?: RequestOptions): Observable<R>
  /**
   * Answers the requests about a topic. An error of the handler reaches the caller as the `cause` of a `RequestError`, with its name,
   * message, `code` and `data`. Unsubscribing removes the handler, and lets running calls finish.
   *
   * @throws `LifecycleError` if the topic has a handler already, `ValueError` if the node cannot publish a key for the topic.
   * @example messages.answer('price', (sku: string, { signal }) => lookUpPrice(sku, signal))
   */
  answer<Q = unknown, R = unknown>(topic: string, handler: RequestHandler<Q, R>): Subscription

  /**
   * Subscribes to an Observable in another process. Cold: each subscription calls the peer's handler. Values, completion and
   * unsubscription cross the network. The stream never omits a value or goes silent: it errors with a {@link RequestError} instead.
   *
   * @example symbol$.pipe(switchMap((symbol) => messages.stream<number>(peer, 'ticks', symbol)))
   */
  stream<R = unknown>(peer: PeerName | undefined, topic: string, value?: unknown, options?: SendOptions): Observable<R>
  /** Like `stream`, from a node that is chosen as for `requestAny`. While no node is available, it waits up to 10 s. */
  streamAny<R = unknown>(topic: string, value?: unknown, options?: SendOptions): Observable<R>
  /**
   * Like `answer`, for streams. A slow receiver pauses an async iterable. An Observable cannot pause, so its stream ends with `OVERLOADED`
   * when the queue is full.
   *
   * @example messages.answerStream('file', (name: string, { signal }) => createReadStream(pathOf(name), { signal }))
   */
  answerStream<Q = unknown, R = unknown>(topic: string, handler: StreamHandler<Q, R>): Subscription

  /** Cancels the handlers, sends what waits for at most 500 ms, and closes. The end of the gossip node does it, too. Idempotent. */
  close(): Promise<void>
}
