/**
 * What the clients and the server of one process share, and how Nest's packets travel.
 *
 * The topic is the pattern of the handler. A call is a stream, because the caller cannot know how many values a handler returns. An
 * event is a broadcast, and a request for each queue. Values are JSON texts: Nest converts dates and class instances, which messages
 * would refuse. A packet's metadata are the headers.
 */
import { identity, type SchedulerLike } from 'rxjs'
import type { Gossip } from '../../../index.js'
import { createMessages, type Messages } from '../../../messages/index.js'
import type { GossipFeatureOptions } from '../options.js'
import { Routes } from './routes.js'

/** The values of `status` of the client and the server, and the events of their `on`. */
export type GossipStatus = 'connected' | 'disconnected'

/** A call or an event. Its pattern differs from the topic if the handler's has wildcards. */
export interface Packet {
  readonly pattern: string
  readonly data: unknown
}

/** The `code` of the error that ends a call when its handler fails. The error's `data` is the JSON of what Nest's filters made. */
export const rpcErrorCode = 'RPC_EXCEPTION'

export const queueTopic = (pattern: string, queue: string): string => `${pattern} in queue ${queue}`

export interface Link {
  readonly messages: Messages
  readonly routes: Routes
  readonly scheduler: SchedulerLike
}

const links = new WeakMap<Gossip, Link>()

/** Opens the namespace on first use, so that an application without microservices has none. It closes with the node. */
export const linkOf = (gossip: Gossip, options: GossipFeatureOptions): Link => {
  const known = links.get(gossip)
  if (known !== undefined) return known
  const { schema: _, wrap = identity, ...limits } = options.messages ?? {}
  const keys = gossip.namespace('nestjs-routes')
  const messages = wrap(createMessages(gossip, { ...limits, namespace: 'nestjs' }))
  const link = { messages, routes: new Routes(gossip, keys), scheduler: keys.scheduler }
  links.set(gossip, link)
  return link
}
