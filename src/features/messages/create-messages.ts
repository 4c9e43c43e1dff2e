import type { Observable } from 'rxjs'
import { unreserved } from '../../gossip/for-features.js'
import { type Gossip, ValueError } from '../../gossip/index.js'
import { checkNode, checkOptions, stringLike, schemaWhere, wholeNumberIn } from '../../lib/arguments.js'
import { inEmptyContext } from '../../lib/async-context.js'
import { showUnquoted } from '../../lib/show.js'
import type { Handler } from './calls/answers.js'
import { anyNode } from './calls/call.js'
import type { Requests } from './calls/requests.js'
import { maxEnvelopeBytes } from './delivery/envelope.js'
import { allPeers } from './delivery/route.js'
import { MessageNode } from './node.js'
import { defaultMaxPayloadBytes } from './payload-limit.js'
import { isMessageSchema, type MessageSchema, Topics, type TopicsOf, type TypedMessages } from './topics.js'
import type { Messages } from './types.js'

/** Options for `createMessages`. The port, encryption and `admit` settings come from the gossip node. */
export interface MessagesOptions {
  /**
   * Gives a library its own topics, queues and gaps, separate from the application's. Messages only reach the same
   * namespace on other nodes. Must be 1 to 100 characters, with no slashes. Omit it in application code.
   */
  readonly namespace?: string | undefined
  /** An io-ts codec or Standard Schema validator for each topic. Both the sender and receiver validate every value. */
  readonly schema?: MessageSchema | undefined
  /** The maximum encoded size of a value sent by this node, from 4 KiB to 32 MiB. Default 8 MiB. */
  readonly maxPayloadBytes?: number | undefined
  /**
   * The memory limit for messages that peers haven't acknowledged yet, at least 4 KiB. A message counts as its encoded
   * size plus 100 bytes, and 8 more per extra recipient. A peer that stops acknowledging is limited to an eighth of the
   * total. Once the limit is reached, only queues using less than an equal share accept new messages. The same limit
   * applies to the incoming messages that wait while this node starts, and to the incoming calls. Default 64 MiB.
   *
   * Beyond the limit, each pending `sendPaced` call or generator stream adds its latest value to a full queue, and
   * error replies are queued too. A pending request takes about 1 kB, and `requestAny` and `streamAny` also keep a copy
   * of their value.
   */
  readonly maxUnackedBytes?: number | undefined
}

const MiB = 1024 * 1024
const minBytes = 4096

/**
 * Lets this node exchange messages, requests and Observable streams with its peers. Delivery starts once the node has
 * joined the cluster.
 *
 * @typeParam T Maps each topic to its value type, if you don't pass a schema.
 * @throws `ConfigError` if an option is invalid, or `LifecycleError` if the node has stopped or already has an open
 * instance for this namespace.
 * @see docs/guides/messages.md
 * @example
 * const messages = createMessages<{ chat: string }>(gossip)
 * messages.of$('chat').subscribe(({ peer, value }) => console.log(peer, value))
 * messages.broadcast('chat', 'hello')
 */
export function createMessages<const S extends MessageSchema>(
  gossip: Gossip,
  options: MessagesOptions & { readonly schema: S },
): TypedMessages<TopicsOf<S>, TopicsOf<S, 'input'>>
export function createMessages<T extends object = never>(
  gossip: Gossip,
  options?: MessagesOptions,
): [T] extends [never] ? Messages : TypedMessages<T>
export function createMessages(gossip: Gossip, options: MessagesOptions = {}): object {
  return openMessages(gossip, options, { publishesTopics: true, isForApplication: true })
}

/**
 * Creates a `Messages` instance for a built-in feature that always addresses a specific peer. Its topics aren't
 * advertised, because they would make up most of the node's gossip state. As a result, `requestAny` and `streamAny`
 * won't find any nodes.
 */
export const createFeatureMessages = ((gossip: Gossip, options: MessagesOptions = {}): object =>
  openMessages(gossip, options)) as typeof createMessages

/**
 * Like `createFeatureMessages`, but for adapters that can't afford to miss a peer's first broadcast.
 *
 * A peer only broadcasts to the endpoints it knows about. If it doesn't appear to have broadcast yet, `ready` also
 * waits for a gossip exchange with it, which tells it about our endpoint. Each exchange costs one connection.
 */
export const createAdapterMessages = ((gossip: Gossip, options: MessagesOptions = {}): object =>
  openMessages(gossip, options, { asksSilentPeers: true })) as typeof createMessages

const featureVariant = { publishesTopics: false, asksSilentPeers: false, isForApplication: false }

const openMessages = (gossip: Gossip, given: MessagesOptions, variant?: Partial<typeof featureVariant>): Messages => {
  checkNode('createMessages', gossip)
  const options = checkOptions('createMessages', given, {
    namespace: stringLike('1 to 100 characters without "/"', /^[^/]{1,100}$/),
    schema: schemaWhere(
      'an object that maps each topic to a validator or to a { request, response } pair of validators',
      isMessageSchema,
    ),
    maxPayloadBytes: wholeNumberIn(minBytes, maxEnvelopeBytes),
    maxUnackedBytes: wholeNumberIn(minBytes),
  })
  const { namespace, schema, maxPayloadBytes = defaultMaxPayloadBytes, maxUnackedBytes = 64 * MiB } = options
  const service = namespace === undefined ? 'messages' : `messages:${namespace}`
  const topics = new Topics(schema, maxPayloadBytes)
  const isMultiplexed = namespace !== undefined
  const settings = { service, topics, maxPayloadBytes, maxUnackedBytes, isMultiplexed, ...featureVariant, ...variant }
  const node = new MessageNode(gossip, settings)
  const messages = messagesOf(node)
  nodes.set(messages, node)
  return messages
}

const nodes = new WeakMap<Messages, MessageNode>()

/** Whether a message that an instance sends to itself may reach a subscriber. */
export const mayDeliver = (messages: Messages, topic: string): boolean =>
  nodes.get(messages)?.inbox.mayDeliver(topic) !== false

/** Builds the public API, which validates arguments and delegates to the node's components. */
const messagesOf = (node: MessageNode): Messages => {
  const { context, inbox, sendQueues } = node
  const { requests, answers } = node.calls
  const close = (): Promise<void> => {
    inEmptyContext(() => node.close())
    return node.closed$.forEach(() => undefined)
  }
  const call$: Requests['call$'] = (kind, target, topic, value, options) =>
    requests.call$(kind, target, own(topic), value, options)

  // The casts are needed because only the caller knows the types of the values.
  return {
    peers$: context.directory.peers$,
    lost$: context.losses.lost$,
    gaps$: context.losses.gaps$,
    ready: () => node.ready$.forEach(() => undefined),
    of$: (topic) => inbox.of$(own(topic)) as Observable<never>,
    send: (peer, topic, value, options) => sendQueues.post(peer, own(topic), value, checked(options)),
    sendPaced: async (peer, topic, value, options) => sendQueues.postPaced(peer, own(topic), value, checked(options)),
    broadcast: (topic, value, options) => sendQueues.post(allPeers, own(topic), value, checked(options, 'includeSelf')),
    broadcastPaced: async (topic, value, options) =>
      sendQueues.postPaced(allPeers, own(topic), value, checked(options, 'includeSelf')),
    request: (peer, topic, value, options) => call$('request', peer, topic, value, checked(options, 'timeoutMs')),
    requestAny: (topic, value, options) => call$('request', anyNode, topic, value, checked(options, 'timeoutMs')),
    stream: (peer, topic, value, options) => call$('stream', peer, topic, value, checked(options)),
    streamAny: (topic, value, options) => call$('stream', anyNode, topic, value, checked(options)),
    answer: (topic, handler) => answers.add('request', own(topic), handler as Handler),
    answerStream: (topic, handler) => answers.add('stream', own(topic), handler as Handler),
    close,
    [Symbol.asyncDispose]: close,
  }
}

/** Returns the topic, or throws if it's reserved. */
const own = (topic: string): string => unreserved(topic, 'topic')

/** Rejects unknown options, so typos aren't silently ignored. Allows only `headers` and the option named by `other`. */
const checked = <O extends object>(options: O | undefined, other?: keyof O & string): Partial<O> => {
  if (options === undefined) return {}
  if (Object(options) === options && Object.keys(options).every((key) => key === 'headers' || key === other))
    return options
  const names = other === undefined ? 'headers' : `headers, ${other}`
  throw new ValueError(`this method takes the options { ${names} }, not ${showUnquoted(options)}`)
}
