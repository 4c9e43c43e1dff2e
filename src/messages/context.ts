import type { BehaviorSubject, SchedulerLike } from 'rxjs'
import type { Gossip, Namespace, PeerName } from '../index.js'
import type { Channels } from '../network/channels/channel.js'
import type { Directory } from './delivery/directory.js'
import type { CallContent } from './delivery/envelope.js'
import type { Losses } from './delivery/losses.js'
import type { Topics } from './topics.js'

/** What the inbox and the outbox report about a peer. */
interface DeliveryEvents {
  received(peer: PeerName, content: CallContent): void
  /** A connection has ended, could not be opened, or takes seconds to open. The queue stays. */
  disconnected(peer: PeerName): void
  /** The peer has failed, or one side has emptied its queue for the other. The peer may come back. */
  interrupted(peer: PeerName, detail: string): void
  /** The endpoint is gone, and its queue with it. */
  ended(peer: PeerName, detail: string): void
}

/** What all parts of one node's messages share. */
export interface MessagesContext extends Pick<Channels, 'connect'> {
  readonly service: string
  readonly topics: Topics
  readonly maxPayloadBytes: number
  readonly maxUnconfirmedBytes: number
  readonly gossip: Gossip
  readonly keys: Namespace
  readonly scheduler: SchedulerLike
  readonly directory: Directory
  readonly losses: Losses
  readonly events: DeliveryEvents
  /** Messages and calls wait until the node has joined, because it knows no peers before. */
  readonly phase: BehaviorSubject<'waiting' | 'open' | 'closed'>
  /** How many requests run, in both directions. Streams do not count, because they may never end. */
  readonly runningRequests: BehaviorSubject<number>
}
