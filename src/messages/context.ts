import type { SchedulerLike } from 'rxjs'
import type { Gossip, Namespace } from '../index.js'
import type { Channels } from '../network/channels/channel.js'
import type { Directory } from './delivery/directory.js'
import type { Losses } from './delivery/losses.js'
import type { Topics } from './topics.js'

/** The options, checked and with their defaults. */
export interface Settings {
  /** The name of the gossip keys and of the channels. */
  readonly service: string
  readonly topics: Topics
  readonly maxPayloadBytes: number
  readonly maxUnconfirmedBytes: number
}

/** What all parts of one node's messages share. */
export interface MessagesContext extends Settings, Pick<Channels, 'connect'>, Pick<Namespace, 'report'> {
  readonly gossip: Gossip
  readonly directory: Directory
  readonly losses: Losses
  readonly scheduler: SchedulerLike
}
