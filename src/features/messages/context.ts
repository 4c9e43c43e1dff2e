import type { BehaviorSubject, SchedulerLike } from 'rxjs'
import type { Host } from '../../gossip/for-features.js'
import type { Gossip, Namespace } from '../../gossip/index.js'
import type { Directory } from './delivery/directory.js'
import type { Losses } from './delivery/losses.js'
import type { Topics } from './topics.js'

/** The options of `createMessages`, with their defaults. */
export interface MessagesSettings {
  /** Names the channels and the gossip keys of these messages. */
  readonly service: string
  readonly topics: Topics
  readonly maxPayloadBytes: number
  readonly maxUnackedBytes: number
  /** Whether light traffic shares its connections with other namespaces. */
  readonly isMultiplexed: boolean
  /** Whether gossip shows the topics that this node answers. Only `requestAny` and `streamAny` need that. */
  readonly publishesTopics: boolean
  readonly asksSilentPeers: boolean
  /** Whether `leave` ends by refusing new requests. The features need theirs for their handovers, and expect some to fail in a deploy. */
  readonly refusesLateRequests: boolean
}

/** Messages and calls are `waiting` until the node has joined, because it knows no peers before. */
export type Phase = 'waiting' | 'open' | 'closed'

/** The state that all parts of one node's messages share. It has no references back to those parts. */
export interface MessagesContext extends MessagesSettings {
  readonly gossip: Gossip
  readonly host: Host
  readonly namespace: Namespace
  readonly scheduler: SchedulerLike
  readonly directory: Directory
  readonly losses: Losses
  readonly phase: BehaviorSubject<Phase>
}
