/**
 * Messages between the nodes of a cluster: broadcasts, messages to one peer, requests, and Observables across processes.
 *
 * @see docs/guides/messages.md
 * @module
 */
export { type RemoteError, RequestError } from './calls/request-error.js'
export { createMessages, type MessagesOptions } from './create-messages.js'
export type { MessageSchema, TopicsOf, TypedMessages } from './topics.js'

// Parts of the signatures of this entry point.
export type {
  Args,
  CallArgs,
  CallTopic,
  CallTypes,
  MessageTopic,
  RequestOf,
  ResponseOf,
  Sent,
  TopicSchema,
  Validator,
} from './topics.js'
export type * from './types.js'
