/**
 * An adapter for Socket.IO servers in one cluster, without Redis or another server in the middle.
 *
 * @see docs/guides/socket.io.md
 * @module
 */
import type { Adapter } from 'socket.io-adapter'
import { ConfigError, type Gossip } from '../../index.js'
import { checkMessages, checkNode, checkOptionNames } from '../../lib/arguments.js'
import { show } from '../../lib/show.js'
import type { Messages, MessageSchema, TypedMessages } from '../../messages/index.js'
import { GossipAdapter, type Parts } from './adapter.js'
import { Namespaces } from './namespaces.js'
import { Questions } from './questions.js'
import { Recovery } from './recovery.js'
import { Relay } from './relay.js'
import { Routes } from './routes.js'
import { type Node, Servers } from './servers.js'
import { Sessions } from './sessions.js'
import type { IoNamespace, IoServer } from './socket-io.js'

/** Which servers act as one, and which packets a server gets. Connection state recovery is an option of Socket.IO itself. */
export interface AdapterOptions {
  /**
   * Servers with the same name act as one. Each Socket.IO server of a node needs its own: 1 to 64 letters, digits, `_`, `.` or `-`.
   *
   * @defaultValue `'main'`
   */
  readonly name?: string | undefined
  /**
   * Whether this server gets only the packets for rooms that it has. That saves CPU if most rooms are on few servers. In return, each
   * connection and each new room costs a round trip to all servers, and you must await `socket.join` before another server emits.
   *
   * @defaultValue `false`
   */
  readonly routeByRoom?: boolean | undefined
}

/** What a Socket.IO server makes for each namespace. */
export type AdapterFactory = (this: unknown, namespace: { readonly name: string }) => Adapter

/** What a name has on one node. It lasts as long as the node's messages, so sessions outlive `io.close()`. */
interface Slot {
  readonly parts: Parts
  server?: IoServer
}

const slotsByMessages = new WeakMap<object, Map<string, Slot>>()

/**
 * Makes the adapter with which several Socket.IO servers act as one: rooms, broadcasts, `fetchSockets` and connection state recovery
 * span all of them.
 *
 * @throws `ConfigError` for an invalid option. `new Server` throws one if another open server of this node has the same `name`.
 * @example
 * const messages = createMessages(gossip)
 * const io = new Server(httpServer, { adapter: createAdapter(gossip, messages), connectionStateRecovery: {} })
 */
export const createAdapter = <V extends object, S>(
  gossip: Gossip<V>,
  messages: Messages | TypedMessages<S>,
  options: AdapterOptions = {},
): AdapterFactory => {
  checkNode('createAdapter', gossip)
  checkMessages('createAdapter', messages)
  const { name, routeByRoom } = readOptions(options)
  const slots = slotsByMessages.get(messages) ?? new Map<string, Slot>()
  const slot = slots.get(name) ?? { parts: start(gossip, messages as Messages, name, routeByRoom) }
  slotsByMessages.set(messages, slots.set(name, slot))
  const { parts } = slot
  if (parts.routes.isEnabled !== routeByRoom) throw nameInUse(name)

  // no arrow function: Socket.IO calls it with `new`
  return function (untyped) {
    const namespace = untyped as IoNamespace
    if (slot.server !== namespace.server && !parts.namespaces.isEmpty) throw nameInUse(name)
    slot.server = namespace.server
    return new GossipAdapter(namespace, parts)
  }
}

const start = (gossip: Node, messages: Messages, name: string, routeByRoom: boolean): Parts => {
  const servers = new Servers(gossip, messages, name)
  const routes = new Routes(servers, routeByRoom)
  const sessions = new Sessions(servers, routes)
  const recovery = new Recovery(servers, routes, sessions)
  const namespaces = new Namespaces()
  const relay = new Relay(servers, routes, namespaces, sessions)
  const questions = new Questions(servers, routes, namespaces)
  servers.start()
  return { servers, routes, sessions, recovery, namespaces, relay, questions }
}

const nameInUse = (name: string): ConfigError =>
  new ConfigError(
    `this node has a Socket.IO server with the name ${show(name)} already: ` +
      "give each one its own, like createAdapter(gossip, messages, { name: 'staff' })",
  )

const readOptions = (options: AdapterOptions) => {
  checkOptionNames('createAdapter', options, ['name', 'routeByRoom'])
  const { name = 'main', routeByRoom = false } = options
  if (typeof name !== 'string' || !/^[\w.-]{1,64}$/.test(name)) {
    throw new ConfigError(`option "name" must be 1 to 64 letters, digits, "_", "." or "-", not ${show(name)}`)
  }
  if (typeof routeByRoom !== 'boolean') {
    throw new ConfigError(`option "routeByRoom" must be true or false, not ${show(routeByRoom)}`)
  }
  return { name, routeByRoom }
}
