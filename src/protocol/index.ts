/**
 * The protocol as functions of streams, for applications that draw, test or recompose it. Also the types that a custom transport or
 * environment needs.
 *
 * @see docs/reference/api.md#the-protocol-as-functions-of-streams
 * @module
 */
export { createStateMachine, type StateMachineOptions } from './create-state-machine.js'
export {
  commandInputs,
  effectsOf,
  type Incoming,
  incomingMessages,
  protocol,
  type ProtocolSources,
} from './protocol.js'
export { gossipRounds, heartbeatTicks, phiEvaluations, type RoundTiming, wakeUps } from '../runtime/timers.js'
export type { Channel, Command, Effect, Input, StateMachine } from '../core/step.js'
export type { Message } from '../core/protocol/message.js'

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
