/**
 * Messages between the nodes of a cluster: broadcasts, messages to one peer, requests, and Observables across processes.
 *
 * @see docs/guides/messages.md
 * @module
 */
export { createMessages, type MessagesOptions } from './create-messages.js'
export { RequestError } from './requests.js'
export type { MessageSchema, TopicSchema } from './topics.js'
export type {
  Caller,
  Gap,
  LostMessage,
  Messages,
  ReceivedMessage,
  RequestHandler,
  RequestOptions,
  StreamHandler,
  TypedMessages,
} from './types.js'
