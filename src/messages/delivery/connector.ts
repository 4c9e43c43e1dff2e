import { openChannels } from '../../api/channels.js'
import type { Address, PeerName } from '../../index.js'
import type {
  Channel,
  ChannelEvents,
  ChannelOptions,
  Channels,
  DialledChannelEvents,
} from '../../network/channels/channel.js'
import type { MessagesContext } from '../context.js'
import { maxFrameBytes } from './frame.js'

type Accept = ChannelOptions['accept']

/** Opens and accepts the channels of one node's messages: to its peers over the network, and to itself in memory. */
export class Connector {
  #listener: { readonly channels: Channels; readonly accept: Accept } | undefined

  constructor(private readonly context: MessagesContext) {}

  get hasListened(): boolean {
    return this.#listener !== undefined
  }

  /** Throws or rejects if the node cannot have channels. */
  listen(accept: Accept): Promise<void> {
    const { gossip, service } = this.context
    const channels = openChannels(gossip, { service, maxFrameBytes, accept })
    this.#listener = { channels, accept }
    return channels.listening
  }

  /** Call it only after `listen`. */
  connect(peer: PeerName, at: Address, events: DialledChannelEvents): Channel {
    if (this.#listener === undefined) throw new Error('the messages send before they listen')
    const { channels, accept } = this.#listener
    return peer === this.context.gossip.name ? this.#connectLocally(events, accept) : channels.connect(peer, at, events)
  }

  close(): void {
    this.#listener?.channels.close()
  }

  /** With a channel, what a node sends to itself has the same order, limits and encoding as everything else. */
  #connectLocally(dialler: DialledChannelEvents, accept: Accept): Channel {
    const { scheduler, gossip } = this.context
    let isOpen = true
    const later = (event: () => void): void => {
      scheduler.schedule(() => {
        if (isOpen) event()
      })
    }
    const channelTo = (other: () => ChannelEvents): Channel => {
      const write = (frame: Buffer): boolean => {
        later(() => other().received(frame))
        return true
      }
      const close = (): void => {
        if (isOpen) scheduler.schedule(() => other().closed('the connection was closed'))
        isOpen = false
      }
      return { peer: gossip.name, write, end: close, destroy: close }
    }
    const acceptor = accept(channelTo(() => dialler))
    later(dialler.opened)
    return channelTo(() => acceptor)
  }
}
