// All that other features may import from this one. It is not published.
export { createAdapterMessages, createFeatureMessages } from './create-messages.js'
export { endpointKey } from './delivery/registration.js'
export { RequestError, type RequestOptions, type TopicsOf, type TypedMessages } from './index.js'
