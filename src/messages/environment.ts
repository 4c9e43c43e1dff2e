import type { SchedulerLike } from 'rxjs'
import type { Gossip, Namespace, PeerName } from '../index.js'
import { exactScheduler, processScheduler } from '../lib/process-scheduler.js'
import type {
  Channel,
  ChannelEvents,
  ChannelOptions,
  Channels,
  DialledChannelEvents,
} from '../network/channels/channel.js'
import type { Directory } from './directory.js'
import type { Losses } from './losses.js'
import type { Startup } from './startup.js'
import type { Topics } from './topics.js'

/** The options, checked and with their defaults. */
export interface Settings {
  readonly topics: Topics
  readonly startupEnd: PromiseLike<unknown> | undefined
  readonly maxMessageBytes: number
  readonly maxQueuedBytes: number
  readonly maxTotalQueuedBytes: number
}

/** What all parts of one node's messages share. */
export interface MessagesContext extends Settings {
  readonly gossip: Pick<Gossip, 'name' | 'address' | 'suspect' | 'status$' | 'delayLeave'>
  readonly directory: Directory
  readonly losses: Losses
  readonly startup: Startup
  readonly report: Namespace['report']
  readonly connect: Channels['connect']
  readonly scheduler: SchedulerLike
}

/** The limit of Node's timers. */
export const maxTimeoutMs = 2 ** 31 - 1

/** The scheduler for the messages of a node. They follow the node if it runs on another one than the default, as in a simulation. */
export const schedulerOf = ({ scheduler }: Namespace): SchedulerLike =>
  scheduler === processScheduler ? exactScheduler : scheduler

/** A channel in memory, so that what a node sends to itself has the same order, limits and encoding as everything else. */
export const connectToSelf = (
  peer: PeerName,
  dialler: DialledChannelEvents,
  accept: ChannelOptions['accept'],
  scheduler: SchedulerLike,
): Channel => {
  let isOpen = true
  const later = (event: () => void): void => void scheduler.schedule(() => (isOpen ? event() : undefined))
  const channelTo = (other: () => ChannelEvents): Channel => {
    const close = (): void => {
      if (isOpen) scheduler.schedule(() => other().closed('the connection was closed'))
      isOpen = false
    }
    const write = (frame: Buffer): boolean => {
      later(() => other().received(frame))
      return true
    }
    return { peer, write, end: close, destroy: close }
  }
  const acceptor = accept(channelTo(() => dialler))
  later(dialler.opened)
  return channelTo(() => acceptor)
}
