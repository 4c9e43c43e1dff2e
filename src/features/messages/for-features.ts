// The only messaging exports that other features may import. Not part of the public API.
export { createAdapterMessages, createFeatureMessages, mayDeliver } from './create-messages.js'
export { endpointKey } from './delivery/registration.js'
export {
  convertForCall,
  defaultMaxPayloadBytes,
  isPayloadRefusal,
  payloadRefusal,
  stringifyPayload,
} from './payload-limit.js'
export { RequestError, type RequestOptions, type TopicsOf, type TypedMessages } from './index.js'
