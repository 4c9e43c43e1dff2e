// All that other features may import from this one. It is not published.
export { createAdapterMessages, createFeatureMessages } from './create-messages.js'
export { endpointKey } from './delivery/registration.js'
export {
  type Caller,
  type Messages,
  RequestError,
  type RequestHandler,
  type RequestOptions,
  type StreamHandler,
  type TopicsOf,
  type TypedMessages,
} from './index.js'
