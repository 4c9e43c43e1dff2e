import type { Observable } from 'rxjs'
import { openChannels } from '../api/channels.js'
import type { GossipInstance } from '../api/gossip.js'
import type { AnyValues } from '../api/types.js'
import { ConfigError, type Gossip, LifecycleError, ValueError } from '../index.js'
import { checkNode, checkOptionNames } from '../lib/arguments.js'
import { show } from '../lib/show.js'
import type { ChannelOptions, Channels } from '../network/channels/channel.js'
import type { Handler } from './answers.js'
import { Directory } from './directory.js'
import { maxEnvelopeBytes, maxFrameBytes } from './envelope.js'
import { connectToSelf, type MessagesContext, schedulerOf, type Settings } from './environment.js'
import { Losses } from './losses.js'
import { allPeers, MessageNode } from './node.js'
import { anyNode } from './requests.js'
import { Startup } from './startup.js'
import { type MessageSchema, Topics } from './topics.js'
import type { Messages, RequestOptions, TypedMessages } from './types.js'

/** The schema and the limits of messages. The port, encryption and `admit` are those of the gossip node. */
export interface MessagesOptions {
  /** What the messages about each topic must be: io-ts codecs or Standard Schema validators. Both sides check every value. */
  readonly schema?: MessageSchema | undefined
  /**
   * The largest encoded message that this node sends, from 4 KiB to 32 MiB.
   *
   * @defaultValue 8 MiB
   */
  readonly maxMessageBytes?: number | undefined
  /**
   * While a peer has not confirmed this many bytes, further messages to it are lost. At least 4 KiB.
   *
   * @defaultValue 8 MiB
   */
  readonly maxQueuedBytes?: number | undefined
  /**
   * While all queues together hold this many bytes, only those below an equal share of it take further messages. A broadcast counts
   * once. At least 4 KiB.
   *
   * @defaultValue 8 times `maxQueuedBytes`
   */
  readonly maxTotalQueuedBytes?: number | undefined
  /**
   * Settles when the application has added its subscribers and handlers. Until then, `of$` gives a new subscriber the earlier messages
   * first (of at most 10,000), and a call waits for its handler. By default, such a message is discarded, and such a call fails.
   */
  readonly startup?: PromiseLike<unknown> | undefined
}

/** The gossip nodes whose messages are open. A node has one endpoint only. */
const inUse = new WeakSet<object>()

/**
 * Messages, requests and remote Observables between the nodes of a cluster. Starts the gossip node if it does not run yet.
 *
 * Rejects with a `ConfigError` for an invalid option, a `LifecycleError` if the node has stopped or has messages already, or the error
 * of `gossip.start()`.
 *
 * @see docs/guides/messages.md
 * @example
 * const messages = await createMessages(gossip)
 * messages.of$<Chat>('chat').subscribe(({ peer, value }) => console.log(peer, value.text))
 * messages.broadcast('chat', { text: 'hello' })
 */
export function createMessages<V extends object, const S extends MessageSchema>(
  gossip: Gossip<V>,
  options: MessagesOptions & { readonly schema: S },
): Promise<TypedMessages<S>>
export function createMessages<V extends object>(gossip: Gossip<V>, options?: MessagesOptions): Promise<Messages>
export async function createMessages<V extends object>(
  gossip: Gossip<V>,
  options: MessagesOptions = {},
): Promise<Messages> {
  checkNode('createMessages', gossip)
  if (inUse.has(gossip)) throw new LifecycleError('this node has messages already: share them, or close them first')
  inUse.add(gossip)
  try {
    return await open(gossip as unknown as GossipInstance<AnyValues>, readOptions(options))
  } catch (cause) {
    inUse.delete(gossip)
    throw cause
  }
}

const open = async (gossip: GossipInstance<AnyValues>, settings: Settings): Promise<Messages> => {
  await gossip.start()
  const keys = gossip.namespace('messages')
  const scheduler = schedulerOf(keys)
  const report: MessagesContext['report'] = (diagnostic) => keys.report(diagnostic)
  const accept: ChannelOptions['accept'] = (channel) => node.inbox.accept(channel)
  const connect: Channels['connect'] = (peer, at, events) =>
    peer === gossip.name ? connectToSelf(peer, events, accept, scheduler) : channels.connect(peer, at, events)
  const directory = new Directory(gossip, keys, scheduler)
  const losses = new Losses(report, scheduler)
  const startup = new Startup(settings.startupEnd, report)
  const node = new MessageNode({ ...settings, gossip, directory, losses, startup, report, connect, scheduler })
  const channels = await openChannels(gossip, { service: 'messages', maxFrameBytes, accept })

  const closed = new Promise<void>((resolve) => {
    // In the same turn, because a new connection would get confirmations for messages that no subscriber receives.
    node.closed$.subscribe({ complete: () => resolve(channels.close()) })
  }).finally(() => inUse.delete(gossip))
  const close = (): Promise<void> => {
    node.close()
    return closed
  }
  try {
    node.delayLeave()
    directory.start(() => node.close())
    if (!node.isOpen) throw new LifecycleError('the node stopped while its messages were starting')
  } catch (cause) {
    await close()
    throw cause
  }

  // The casts: only the caller knows what it expects to receive.
  const { requests, answers } = node
  return {
    peers$: directory.peers$,
    lost$: losses.lost$,
    gaps$: losses.gaps$,
    of$: (topic) => node.of$(topic) as Observable<never>,
    send: (peer, topic, value) => node.send(peer, topic, value),
    sendPaced: (peer, topic, value) => node.sendPaced(peer, topic, value),
    broadcast: (topic, value) => node.send(allPeers, topic, value),
    broadcastPaced: (topic, value) => node.sendPaced(allPeers, topic, value),
    request: (peer, topic, value, options) =>
      requests.request(peer, topic, value, timeoutOf(options)) as Observable<never>,
    requestAny: (topic, value, options) =>
      requests.request(anyNode, topic, value, timeoutOf(options)) as Observable<never>,
    stream: (peer, topic, value) => requests.stream(peer, topic, value) as Observable<never>,
    streamAny: (topic, value) => requests.stream(anyNode, topic, value) as Observable<never>,
    answer: (topic, handler) => answers.add('request', topic, handler as Handler),
    answerStream: (topic, handler) => answers.add('stream', topic, handler as Handler),
    close,
  }
}

const defaultBytes = 8 * 1024 * 1024
const minBytes = 4096

/** A mistyped option would otherwise leave the default timeout in force. */
const timeoutOf = (given: RequestOptions | undefined): number | undefined => {
  const options = given ?? {}
  if (typeof options === 'object' && Object.keys(options).every((key) => key === 'timeoutMs')) return options.timeoutMs
  throw new ValueError(`the options of a request must be like { timeoutMs: 2000 }, not ${show(options)}`)
}

const optionNames = ['schema', 'maxMessageBytes', 'maxQueuedBytes', 'maxTotalQueuedBytes', 'startup']

/** Fills in the defaults. Throws a `ConfigError` that names the option. */
const readOptions = (options: MessagesOptions): Settings => {
  checkOptionNames('createMessages', options, optionNames)
  const { schema, startup, maxMessageBytes = defaultBytes, maxQueuedBytes = defaultBytes } = options
  const { maxTotalQueuedBytes = 8 * maxQueuedBytes } = options
  const limits = { maxMessageBytes, maxQueuedBytes, maxTotalQueuedBytes }
  for (const [name, bytes] of Object.entries(limits)) {
    if (Number.isInteger(bytes) && bytes >= minBytes) continue
    throw new ConfigError(`option "${name}" must be a whole number of at least ${minBytes}, not ${show(bytes)}`)
  }
  if (maxMessageBytes > maxEnvelopeBytes) {
    throw new ConfigError(`option "maxMessageBytes" must be at most ${maxEnvelopeBytes}: send larger data as a stream`)
  }
  if (startup !== undefined && typeof startup.then !== 'function') {
    throw new ConfigError(`option "startup" must be a promise, not ${show(startup)}`)
  }
  return { topics: new Topics(schema), startupEnd: startup, ...limits }
}
