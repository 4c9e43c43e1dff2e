/**
 * Messages between the nodes of a cluster: broadcasts, messages to one peer, and requests with an answer.
 *
 * @see docs/messages.md
 * @module
 */
export { createMessages, type MessagesEnvironment } from './create-messages.js'
export type { MessagesOptions } from './options.js'
export type { Accept, Caller, Connection, ConnectionEvents, Connections, DialEvents, Listener } from './connections.js'
export { RequestError } from './request-error.js'
export type { MessageSchema, TopicSchema } from './topics.js'
export type { LostMessage, Messages, Received, RequestOptions, TypedMessages } from './types.js'
