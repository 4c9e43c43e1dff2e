import type { Observable, Subscription } from 'rxjs'
import { anyValue, isCodec, type ValueCodec, valueCodecOf } from '../../gossip/for-features.js'
import { type Json, type PeerName, type Schema, type TypeOf, UnknownKeyError, ValueError } from '../../gossip/index.js'
import { TooLargeError } from '../../lib/pure/byte-budget.js'
import { reasonOf, show, showRedacted } from '../../lib/show.js'
import { type Payload, payloadOf } from './delivery/frame.js'
import { payloadRefusal } from './payload-limit.js'
import type * as Plain from './types.js'

export type Validator = Schema[string]

/** The types for a request or stream topic. A topic with any other type carries plain messages. */
export interface CallTypes<Q = unknown, R = unknown> {
  readonly request: Q
  readonly response: R
}

/** A topic's schema: a single validator for messages, or `{ request, response }` for requests and streams. */
export type TopicSchema = Validator | CallTypes<Validator, Validator>

/** Maps each topic to the schema for its values. */
export type MessageSchema = { readonly [topic: string]: TopicSchema }

const isTopicSchema = (entry: Partial<CallTypes> | undefined): boolean =>
  isCodec(entry) || (isCodec(entry?.request) && isCodec(entry?.response))

export const isMessageSchema = (schema: unknown): boolean =>
  typeof schema === 'object' && schema !== null && !isCodec(schema) && Object.values(schema).every(isTopicSchema)

/**
 * Infers each topic's type from a schema. By default, these are the types you receive. Pass `'input'` to get the types
 * you send.
 */
export type TopicsOf<S extends MessageSchema, Side extends 'input' | 'output' = 'output'> = {
  readonly [K in keyof S]: S[K] extends CallTypes<infer Q, infer R>
    ? CallTypes<TypeOf<Q, Side>, TypeOf<R, Side>>
    : TypeOf<S[K], Side>
}

export type CallTopic<T> = { [K in keyof T]: T[K] extends CallTypes ? K : never }[keyof T] & string
export type MessageTopic<T> = Exclude<keyof T, CallTopic<T>> & string
export type RequestOf<C> = C extends CallTypes<infer Q> ? Q : never
export type ResponseOf<C> = C extends CallTypes<unknown, infer R> ? R : never
export type Sent<W, K> = W[K & keyof W]
export type Args<V, Options> = undefined extends V ? [value?: V, options?: Options] : [value: V, options?: Options]
export type CallArgs<C, Options = Plain.SendOptions> = Args<RequestOf<C>, Options>

/**
 * {@link Messages} with typed topics. `T` maps each topic to the type you receive, and `W` to the type you send. They
 * differ if the schema transforms its input.
 *
 * @example createMessages<{ chat: string; price: { request: string; response: number } }>(gossip)
 */
// prettier-ignore
export interface TypedMessages<T, W = T> extends AsyncDisposable, Pick<Plain.Messages, 'peers$' | 'lost$' | 'gaps$' | 'ready' | 'close'> {
  of$<K extends MessageTopic<T>>(topic: K): Observable<Plain.ReceivedMessage<T[K]>>
  send<K extends MessageTopic<T>>(peer: PeerName | readonly PeerName[], topic: K, ...args: Args<Sent<W, K>, Plain.SendOptions>): void
  broadcast<K extends MessageTopic<T>>(topic: K, ...args: Args<Sent<W, K>, Plain.BroadcastOptions>): void
  sendPaced<K extends MessageTopic<T>>(peer: PeerName, topic: K, ...args: Args<Sent<W, K>, Plain.SendOptions>): Promise<void>
  broadcastPaced<K extends MessageTopic<T>>(topic: K, ...args: Args<Sent<W, K>, Plain.BroadcastOptions>): Promise<void>
  request<K extends CallTopic<T>>(peer: PeerName | undefined, topic: K, ...args: CallArgs<Sent<W, K>, Plain.RequestOptions>): Observable<ResponseOf<T[K]>>
  requestAny<K extends CallTopic<T>>(topic: K, ...args: CallArgs<Sent<W, K>, Plain.RequestOptions>): Observable<ResponseOf<T[K]>>
  answer<K extends CallTopic<T>>(topic: K, handler: Plain.RequestHandler<RequestOf<T[K]>, ResponseOf<Sent<W, K>>>): Subscription
  stream<K extends CallTopic<T>>(peer: PeerName | undefined, topic: K, ...args: CallArgs<Sent<W, K>>): Observable<ResponseOf<T[K]>>
  streamAny<K extends CallTopic<T>>(topic: K, ...args: CallArgs<Sent<W, K>>): Observable<ResponseOf<T[K]>>
  answerStream<K extends CallTopic<T>>(topic: K, handler: Plain.StreamHandler<RequestOf<T[K]>, ResponseOf<Sent<W, K>>>): Subscription
}

/**
 * A reserved topic that a node uses to announce that it's draining. It isn't checked against the schema.
 *
 * A peer doesn't reply until it has seen the new status and stopped routing requests to the node. Envelopes arrive in
 * order, so once the node has the reply, it also has every request that the peer routed to it.
 */
export const drainTopic = '\0drain'

/** Plain messages use the `request` direction. */
type Direction = keyof CallTypes

const anyCall = { request: anyValue, response: anyValue }

/** Applies the message schema. Without a schema, any topic can carry any JSON. */
export class Topics {
  readonly #codecs: ReadonlyMap<string, CallTypes<ValueCodec, ValueCodec>> | undefined

  constructor(
    schema: MessageSchema | undefined,
    private readonly maxPayloadBytes: number,
  ) {
    const codecsOf = (entry: TopicSchema): CallTypes<ValueCodec, ValueCodec> =>
      'request' in entry
        ? { request: valueCodecOf(entry.request), response: valueCodecOf(entry.response) }
        : { request: valueCodecOf(entry), response: anyValue }
    this.#codecs = schema && new Map(Object.entries(schema).map(([topic, entry]) => [topic, codecsOf(entry)]))
  }

  /** Validates and encodes an outgoing value. Throws an `UnknownKeyError` or a `ValueError`. */
  encode(topic: string, direction: Direction, value: unknown, headers?: Plain.MessageHeaders): Payload {
    const codec = this.#codecsOf(topic)[direction]
    try {
      return payloadOf(codec.encode(value, this.maxPayloadBytes), headers, this.maxPayloadBytes)
    } catch (cause) {
      if (cause instanceof TooLargeError) throw payloadRefusal(cause)
      throw new ValueError(`cannot send on topic ${show(topic)}: ${reasonOf(cause)}`, { cause })
    }
  }

  /** Validates and decodes a value from a peer. Throws an error that says why it is invalid. */
  decode(topic: string, direction: Direction, value: unknown): unknown {
    return this.#codecsOf(topic)[direction].decode(value as Json)
  }

  /** Throws an `UnknownKeyError` or `ValueError` if the topic isn't allowed. */
  check(topic: string): void {
    this.#codecsOf(topic)
  }

  #codecsOf(topic: string): CallTypes<ValueCodec, ValueCodec> {
    if (typeof topic !== 'string') throw new ValueError(`a topic must be a string, not ${showRedacted(topic)}`)
    if (this.#codecs === undefined || topic === drainTopic) return anyCall
    const codecs = this.#codecs.get(topic)
    if (codecs !== undefined) return codecs
    const known = [...this.#codecs.keys()].map(show).join(', ')
    const message = `topic ${show(topic)} is not in the schema (known topics: ${known}); add it there or fix the name`
    throw new UnknownKeyError(message)
  }
}
