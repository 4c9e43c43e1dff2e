import type { Observable } from 'rxjs'
import { unreserved } from '../../gossip/for-features.js'
import { type Gossip, ValueError } from '../../gossip/index.js'
import { checkNode, checkOptions, stringLike, schemaWhere, wholeNumberIn } from '../../lib/arguments.js'
import { inEmptyContext } from '../../lib/async-context.js'
import { showRedacted } from '../../lib/show.js'
import type { Handler } from './calls/answers.js'
import { anyNode } from './calls/call.js'
import type { Requests } from './calls/requests.js'
import { maxEnvelopeBytes } from './delivery/envelope.js'
import { allPeers } from './delivery/send-queues.js'
import { MessageNode } from './node.js'
import { isMessageSchema, type MessageSchema, Topics, type TopicsOf, type TypedMessages } from './topics.js'
import type { Messages } from './types.js'

/** The schema and the limits of messages. The port, encryption and `admit` are those of the gossip node. */
export interface MessagesOptions {
  /**
   * Gives a library messages of its own, with their own topics, queues and gaps. They reach only the same namespace of
   * other nodes. It has 1 to 100 characters. By default, the messages are those of the application.
   */
  readonly namespace?: string | undefined
  /** What the values about each topic must be: io-ts codecs or Standard Schema validators. Both sides check every value. */
  readonly schema?: MessageSchema | undefined
  /** The largest encoded value that this node sends, from 4 KiB to 32 MiB. Default 8 MiB. */
  readonly maxPayloadBytes?: number | undefined
  /**
   * The memory for messages that peers have not acknowledged yet, at least 4 KiB. A broadcast counts once. A peer that has stopped acknowledging
   * gets an eighth of it. At the limit, only queues below an equal share take further messages. Default 64 MiB.
   */
  readonly maxUnackedBytes?: number | undefined
}

const MiB = 1024 * 1024
const minBytes = 4096

/**
 * Messages, requests and remote Observables between the nodes of a cluster. They begin to work when the gossip node has joined.
 *
 * @typeParam T The types of the topics, if there is no schema.
 * @throws `ConfigError` for an invalid option; `LifecycleError` if the node has stopped, or has these messages already.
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
  return openMessages(gossip, options, { publishesTopics: true, refusesLateRequests: true })
}

/**
 * Messages for a feature that names the peer of each request. Gossip does not carry their topics, which would be most of a node's state.
 * So `requestAny` and `streamAny` find no node.
 */
export const createFeatureMessages = ((gossip: Gossip, options: MessagesOptions = {}): object =>
  openMessages(gossip, options)) as typeof createMessages

/**
 * Like `createFeatureMessages`, for an adapter that must not miss the first broadcast of any peer. `ready` also waits for an exchange of
 * gossip with each peer that seems to have sent no broadcast, which costs a connection to that peer.
 */
export const createAdapterMessages = ((gossip: Gossip, options: MessagesOptions = {}): object =>
  openMessages(gossip, options, { asksSilentPeers: true })) as typeof createMessages

const featureVariant = { publishesTopics: false, asksSilentPeers: false, refusesLateRequests: false }

const openMessages = (gossip: Gossip, options: MessagesOptions, variant?: Partial<typeof featureVariant>): Messages => {
  checkNode('createMessages', gossip)
  checkOptions('createMessages', options, {
    namespace: stringLike('1 to 100 characters without "/"', /^[^/]{1,100}$/),
    schema: schemaWhere(
      'an object with a validator or a { request, response } of validators for each topic',
      isMessageSchema,
    ),
    maxPayloadBytes: wholeNumberIn(minBytes, maxEnvelopeBytes),
    maxUnackedBytes: wholeNumberIn(minBytes),
  })
  const { namespace, schema, maxPayloadBytes = 8 * MiB, maxUnackedBytes = 64 * MiB } = options
  const service = namespace === undefined ? 'messages' : `messages:${namespace}`
  const topics = new Topics(schema)
  const isMultiplexed = namespace !== undefined
  const settings = { service, topics, maxPayloadBytes, maxUnackedBytes, isMultiplexed, ...featureVariant, ...variant }
  return messagesOf(new MessageNode(gossip, settings))
}

/** The methods that the application calls. They check their arguments, and pass them to the parts of the node. */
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

/** Returns a topic of the application, and throws for a reserved one. */
const own = (topic: string): string => unreserved(topic, 'topic')

/** A mistyped option would otherwise do nothing. All methods take `headers`, and some one more option. */
const checked = <O extends object>(options: O | undefined, other?: keyof O & string): Partial<O> => {
  if (options === undefined) return {}
  if (Object(options) === options && Object.keys(options).every((key) => key === 'headers' || key === other))
    return options
  const names = other === undefined ? 'headers' : `headers, ${other}`
  throw new ValueError(`this method takes the options { ${names} }, not ${showRedacted(options)}`)
}
