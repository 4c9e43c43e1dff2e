import type { BehaviorSubject, SchedulerLike } from 'rxjs'
import type { Host } from '../../gossip/for-features.js'
import type { Gossip, Namespace } from '../../gossip/index.js'
import type { Directory } from './delivery/directory.js'
import type { Losses } from './delivery/losses.js'
import type { StartupHold } from './delivery/startup-hold.js'
import type { Topics } from './topics.js'

/** The `createMessages` options, with defaults applied. */
export interface MessagesSettings {
  /** The name used for this instance's channels and gossip namespace. */
  readonly service: string
  readonly topics: Topics
  readonly maxPayloadBytes: number
  readonly maxUnackedBytes: number
  /** Whether to share connections with other namespaces when traffic is light. */
  readonly isMultiplexed: boolean
  /** Whether to advertise our handlers' topics through gossip. Only needed for `requestAny` and `streamAny`. */
  readonly publishesTopics: boolean
  readonly asksSilentPeers: boolean
  /**
   * Whether the subscribers and handlers are application code, which may use shared maps. If so, nothing is delivered
   * until the maps have loaded or once they're sealed, and `leave` eventually rejects new requests. Built-in features
   * need requests for their handovers, and tolerate failures during deploys.
   */
  readonly isForApplication: boolean
}

/** While `waiting`, messages and calls are held back, because the node doesn't know any peers until it has joined. */
export type Phase = 'waiting' | 'open' | 'closed'

/** State shared by the components of a `Messages` instance. It holds no references back to them. */
export interface MessagesContext extends MessagesSettings {
  readonly gossip: Gossip
  readonly host: Host
  readonly namespace: Namespace
  readonly scheduler: SchedulerLike
  readonly directory: Directory
  readonly losses: Losses
  readonly hold: StartupHold
  readonly phase: BehaviorSubject<Phase>
}
