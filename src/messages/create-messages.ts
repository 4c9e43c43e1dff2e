import { randomBytes } from 'node:crypto'
import { combineLatest, type Observable, type SchedulerLike } from 'rxjs'
import type { GossipInstance } from '../api/gossip.js'
import type { AnyValues } from '../api/types.js'
import { ConfigError, type Gossip, LifecycleError } from '../index.js'
import { listenOnFirstFree } from '../lib/ports.js'
import { tlsOf } from '../network/transport/tcp/transport.js'
import type { Answer } from './answers.js'
import type { Connections } from './connections.js'
import { Directory, endpointKey } from './directory.js'
import { Inbox } from './inbox.js'
import { MessageNode } from './node.js'
import { type MessagesOptions, readOptions } from './options.js'
import { tcpConnections } from './tcp.js'
import type { MessageSchema } from './topics.js'
import { turnScheduler } from './turn-scheduler.js'
import type { Messages, Received, TypedMessages } from './types.js'

/** What messages take from the world; both parts are replaced together in tests. */
export interface MessagesEnvironment {
  /** How processes connect. Default: TCP. */
  readonly connections: Connections
  /** Carries all timers. */
  readonly scheduler: SchedulerLike
}

/** The gossip nodes whose messages are open. A node publishes one port only. */
const inUse = new WeakSet<object>()

/**
 * Messages between the nodes of a cluster, each over a direct connection. Starts the gossip node if it does not run yet.
 *
 * @throws `BindError` if the port cannot be listened on, `ConfigError` for an invalid option.
 * @example
 * const messages = await createMessages(gossip, { port: 9100 })
 * messages.of$<Chat>('chat').subscribe(({ peer, value }) => console.log(peer, value.text))
 * messages.broadcast('chat', { text: 'hello' })
 */
export function createMessages<V extends object, const S extends MessageSchema>(
  gossip: Gossip<V>,
  options: MessagesOptions & { readonly schema: S },
  environment?: Partial<MessagesEnvironment>,
): Promise<TypedMessages<S>>
export function createMessages<V extends object>(
  gossip: Gossip<V>,
  options?: MessagesOptions,
  environment?: Partial<MessagesEnvironment>,
): Promise<Messages>
export async function createMessages<V extends object>(
  gossip: Gossip<V>,
  options: MessagesOptions = {},
  environment: Partial<MessagesEnvironment> = {},
): Promise<Messages> {
  if (inUse.has(gossip)) throw new LifecycleError('this node has messages already: share them, or close them first')
  inUse.add(gossip)
  try {
    return await open(gossip as unknown as GossipInstance<AnyValues>, options, environment)
  } catch (cause) {
    inUse.delete(gossip)
    throw cause
  }
}

const open = async (
  gossip: GossipInstance<AnyValues>,
  options: MessagesOptions,
  { connections = protectedLike(gossip), scheduler = turnScheduler }: Partial<MessagesEnvironment>,
): Promise<Messages> => {
  const { ports, topics, ...limits } = readOptions(options)
  await gossip.start()
  const { name, keyring } = gossip
  const { host, admit } = gossip.config
  const run = randomBytes(12).toString('base64url')
  const directory = new Directory(gossip)
  const context = { gossip, name, run, directory, keyring, admit, connections, scheduler, ...limits }
  const inbox = new Inbox(context)
  const listener = await listenOnFirstFree(ports, (port) => connections.listen({ host, port }, inbox.accept))
  const node = new MessageNode(context, topics, inbox, listener)

  gossip.set(endpointKey, { port: listener.port, run })
  // `peers$` is there for a peer that moves to another address.
  const following = combineLatest([gossip.values$(endpointKey), gossip.peers$]).subscribe(([values]) => {
    directory.update(values)
  })
  let closed = Promise.resolve()
  following.add(() => {
    inUse.delete(gossip)
    closed = node.close()
  })

  // The casts: only the caller knows what it expects to receive.
  return {
    port: listener.port,
    peers$: directory.peers$,
    lost$: node.lost$,
    of$: <T>(topic: string) => node.of$(topic) as Observable<Received<T>>,
    broadcast: (topic, value) => node.broadcast(topic, value),
    send: (peer, topic, value) => node.send(peer, topic, value),
    request: <A>(...question: Parameters<Messages['request']>) => node.request(...question) as Observable<A>,
    answer: (topic, project) => node.answer(topic, project as Answer),
    close: () => {
      if (!following.closed) gossip.delete(endpointKey)
      following.unsubscribe()
      return closed
    },
  }
}

/** TCP connections that are no less protected than the gossip of this node. */
const protectedLike = ({ config, environment: { transport } }: GossipInstance<AnyValues>): Connections => {
  const tls = tlsOf(transport)
  if (transport.isProtected !== true || tls !== undefined || config.keys !== undefined) return tcpConnections(tls)
  throw new ConfigError(
    'messages cannot use the transport of this node and would not be encrypted: give createGossip the option "encryptionKeys", ' +
      'or in a simulation pass cluster.messaging(name)',
  )
}
