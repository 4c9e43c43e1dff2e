/**
 * The cluster as a NestJS module: `grapevine-rx/nestjs`. Works with NestJS 11 and 12.
 *
 * @see docs/nestjs-and-angular.md
 * @module
 */

export {
  GossipModule,
  type GossipModuleAsyncOptions,
  type GossipModuleOptions,
  GossipTestingModule,
} from './gossip.module.js'
export { GossipService } from './gossip.service.js'
export { GossipHealthIndicator, type GossipHealth } from './gossip.health.js'
export { OnMembership, OnUpdate } from './handlers.js'
