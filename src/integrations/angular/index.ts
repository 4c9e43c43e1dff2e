/**
 * The cluster as Angular signals: `grapevine-rx/angular`. Works with Angular 20 to 22, with and without zone.js. Contains no
 * Node code.
 *
 * @see docs/nestjs-and-angular.md
 * @module
 */

export { type Cluster, type ConnectionState, type GossipFeedOptions, injectCluster, provideGossip } from './cluster.js'
export type { MembershipEvent } from '../../core/events.js'
export type { ClusterFeedMessage, MemberView } from '../../api/feed/message.js'
