/** grapevine-rx: a gossip cluster as RxJS streams. */
export { createGossip } from './api/create-gossip.js'
export type { Diagnostic, Severity } from './api/diagnostic.js'
export type { GossipEnvironment } from './api/environment.js'
export type {
  AnyValues,
  Expiry,
  GoneUpdate,
  Gossip,
  NodeStatus,
  Peer,
  PhiSample,
  SetUpdate,
  Update,
  Writable,
} from './api/types.js'
export type { Stats } from './core/stats.js'
export type { MessageCount, Traffic } from './api/traffic.js'
export type { GossipOptions, Limits, Tuning } from './api/options/options.js'
export type { Admit, Applicant } from './api/options/admit.js'
export type { Schema, StandardSchema, ValuesOf } from './api/options/schema.js'
export { defaults } from './api/options/defaults.js'
export {
  BindError,
  ConfigError,
  GossipError,
  LifecycleError,
  NameConflictError,
  UnknownKeyError,
  ValueError,
} from './lib/errors.js'
export type { Contact, ContactReason, Failure, Heartbeat, MembershipEvent, Pressure, Round } from './core/events.js'
export type { Address } from './core/lib/address.js'
export type { Clock, Instant } from './core/lib/clock.js'
export type { Json } from './core/lib/json.js'
export type { PeerName, Status } from './core/protocol/message.js'
export type { Random } from './core/lib/random.js'

// The cluster for browsers.
export { clusterFeed, type ClusterFeedOptions } from './api/feed/cluster-feed.js'
export type { ClusterFeedMessage, MemberView } from './api/feed/message.js'

// The protocol as functions of streams, for applications that draw, test or recompose it.
export { gossipRounds, heartbeatTicks, phiEvaluations, type RoundTiming, wakeUps } from './runtime/timers.js'
export { inOrder } from './runtime/in-order.js'
export {
  type LocalInput,
  commandInputs,
  effectsOf,
  type Incoming,
  incomingMessages,
  protocol,
  type ProtocolSources,
} from './runtime/protocol.js'
export { GossipNode } from './core/node.js'
export type { NodeIdentity } from './core/parts.js'
export type { Channel, Command, Effect, Environment, Input } from './core/step.js'
export type { Settings } from './core/settings.js'
export type { Message } from './core/protocol/message.js'
export type { Sizes } from './core/protocol/sizes.js'

// Transports.
export {
  nssocketTransport,
  type NssocketTransportOptions,
  type TlsCredentials,
  type TlsOption,
} from './network/transport/tcp/index.js'
export { udpTransport, type UdpTransportOptions } from './network/transport/udp/index.js'
export type { Lookup } from './network/transport/lookup.js'
export type { Codec, Received, Transport, TransportProblem, WireError } from './network/transport/transport.js'
export type { Namespace } from './api/namespace.js'
