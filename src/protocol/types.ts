// What applications see of the core's types. The core's own have classes, which would make all of its members public.
import type { Address } from '../core/lib/address.js'
import type { Generation } from '../core/state/generation.js'
import type { Effect } from '../core/state/journal.js'
import type { DigestMessage, InnerMessage, PeerName, ReplyMessage, Status } from '../core/state/messages/message.js'
import type { Incoming } from '../core/state/routing.js'

/** A node as the state knows it now. Its properties change as messages are merged. */
export interface KnownPeer {
  readonly name: PeerName
  readonly address: Address
  readonly generation: Generation
  readonly heartbeat: number
  readonly status: Status
  /** The copy of its values is complete up to this version. */
  readonly maxVersion: number
}

/** All that a node knows. Only `createNodeState` makes one: it has more parts than these. */
export interface NodeState {
  /** The node itself. */
  readonly own: KnownPeer
  /** Its peers by name. */
  readonly peers: { get(name: PeerName): KnownPeer | undefined }
  /** `take` removes and returns the updates, events and diagnostics that an application would see. */
  readonly journal: { take(): readonly Effect[] }
}

/** An exchange that the node starts. */
export interface Request {
  /** A `probe` only asks for an ack. The others are anti-entropy: with a `peer`, or with a `seed`. */
  readonly purpose: 'peer' | 'seed' | 'probe'
  readonly to: Address
  /** The peer at that address, if the node knows one. */
  readonly peer?: KnownPeer | undefined
  readonly digest: Pick<DigestMessage, 'complete' | 'rows' | 'declined'>
}

/** The result of an exchange so far. A peer that has not `replied` leaves the active view. */
export type Outcome = { readonly request: Request } & (
  | ({ readonly kind: 'replied' } & Incoming<ReplyMessage>)
  | { readonly kind: 'refused' | 'echoed' | 'unreachable' | 'unsent' | 'late' | 'timed-out' | 'abandoned' }
)

/** A message of this cluster. */
export interface Arrival extends Incoming<InnerMessage> {
  /** For a reply: the request that it answers. Only a reply may introduce other peers than its sender. */
  readonly request?: Request | undefined
}

/** One thing that a message has changed about a peer. `reported-failed`: the sender has declared it failed, and this node has not. */
export interface PeerChange {
  readonly kind: 'introduced' | 'written' | 'left' | 'recovered' | 'refuted' | 'reported-failed'
  readonly peer: KnownPeer
}

/** A message, and what merging it has changed. */
export interface Merged extends Arrival {
  readonly changes: readonly PeerChange[]
}

/** The phi of a peer in doubt. */
export interface Evaluation {
  readonly peer: KnownPeer
  /** -log10 of the probability that the peer is alive, given its silence, its failed probes and the reports of other nodes. */
  readonly phi: number
}
