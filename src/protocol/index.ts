/**
 * The four functions of streams at the centre of each node, for applications that draw, test or recompose it. Also the types that a custom transport or
 * environment needs.
 *
 * @see docs/reference/protocol-streams.md
 * @module
 */
export { createNodeState, gossipRounds, heartbeatTicks, incomingDeltas, phiEvaluations } from './streams.js'
export type { NodeStateOptions } from './create-node-state.js'
export type { Arrival, Evaluation, KnownPeer, Merged, NodeState, Outcome, PeerChange, Request } from './types.js'
export type { RoundSources } from '../core/rounds/gossip-rounds.js'

export type { Command, Input } from '../core/inputs.js'
export type { WatchedNode } from '../core/node.js'
export type { Effect } from '../core/state/journal.js'
export type { Origin } from '../core/state/routing.js'
export type { Message } from '../core/state/messages/message.js'

export type { Clock, Instant } from '../core/lib/clock.js'
export type { Random } from '../core/lib/random.js'
export type {
  Encoded,
  Received,
  Session,
  SessionConnection,
  Sessions,
  TransportProblem,
  WireError,
} from '../network/transport/transport.js'
