/**
 * GraphQL subscriptions across processes: an engine for `graphql-subscriptions`.
 *
 * @see docs/guides/graphql.md
 * @experimental
 * @module
 */
export { MissedEventsError } from './event-iterator.js'
export { createPubSub, type GossipPubSub, type PubSubOptions } from './pub-sub.js'
export type { LibraryIterator } from './pub-sub.js'
