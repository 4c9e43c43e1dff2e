import type { SchedulerLike } from 'rxjs'
import type { PeerName } from '../../index.js'
import type { Channel, ChannelEvents, ChannelOptions, DialledChannelEvents } from '../../network/channels/channel.js'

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
