/**
 * GraphQL subscriptions across processes: an engine for `graphql-subscriptions`.
 *
 * @see docs/guides/graphql.md
 * @module
 */
export { createPubSub, type GossipPubSub, MissedEventsError, type PubSubOptions } from './pub-sub.js'
export type { LibraryIterator } from './pub-sub.js'
