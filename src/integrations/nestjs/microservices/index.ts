/**
 * A transport for NestJS microservices without a broker: `grapevine-rx/nestjs/microservices`.
 *
 * @see docs/reference/nestjs.md#microservices
 * @experimental
 * @module
 */
export { GossipClient } from './client.js'
export type { GossipStatus } from './broker.js'
export { GossipContext, gossipTransport, type GossipTransportOptions } from './server.js'
export type { Origin } from './server.js'
