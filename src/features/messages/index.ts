/**
 * Messaging between nodes: broadcasts, direct messages, requests and Observable streams across processes.
 *
 * @see docs/guides/messages.md
 * @module
 */
export { type RemoteError, RequestError } from './calls/request-error.js'
export { createMessages, type MessagesOptions } from './create-messages.js'
export type { MessageSchema, TopicsOf, TypedMessages } from './topics.js'

// Helper types that appear in this entry point's signatures.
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
