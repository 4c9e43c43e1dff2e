/**
 * An adapter for Socket.IO servers in one cluster, without Redis or another server in the middle.
 *
 * @see docs/socket.io.md
 * @module
 */
import type { Adapter } from 'socket.io-adapter'
import type { Gossip } from '../../index.js'
import type { Messages, MessageSchema, TypedMessages } from '../../messages/index.js'
import { GossipAdapter } from './adapter.js'
import { Servers } from './servers.js'

/** A node answers each question of another server once, however often `createAdapter` is called. */
const serversByMessages = new WeakMap<object, Servers>()

/** What a Socket.IO server makes for each namespace. */
export type AdapterFactory = (this: unknown, namespace: { readonly name: string }) => Adapter

/**
 * Makes the adapter with which several Socket.IO servers act as one: rooms, broadcasts and `fetchSockets` span all of them.
 *
 * @example
 * const messages = await createMessages(gossip)
 * const io = new Server(httpServer, { adapter: createAdapter(gossip, messages) })
 */
export const createAdapter = <V extends object, S extends MessageSchema>(
  gossip: Gossip<V>,
  messages: Messages | TypedMessages<S>,
): AdapterFactory => {
  const servers = serversByMessages.get(messages) ?? new Servers(gossip, messages)
  serversByMessages.set(messages, servers)
  // no arrow function: Socket.IO calls it with `new`
  return function (namespace) {
    return new GossipAdapter(namespace, servers)
  }
}
