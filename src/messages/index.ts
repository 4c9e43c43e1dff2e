/**
 * Messages between the nodes of a cluster: broadcasts, messages to one peer, requests, and Observables across processes.
 *
 * @see docs/guides/messages.md
 * @module
 */
export { RequestError } from './calls/request-error.js'
export { createMessages, type MessagesOptions } from './create-messages.js'
export type { MessageSchema, TopicsOf, TypedMessages } from './topics.js'
export type * from './types.js'
