import type { Address, PeerName } from '../../../gossip/index.js'
import {
  type Channel,
  type ChannelEvents,
  type ChannelOptions,
  type Channels,
  type DialledChannelEvents,
  maxMultiplexedBytes,
} from '../../../gossip/for-features.js'
import type { MessagesContext } from '../context.js'
import { maxFrameBytes } from './frame.js'

interface Listener {
  readonly dedicated: Channels
  readonly multiplexed: Channels | undefined
  readonly accept: ChannelOptions['accept']
}

/** Opens and accepts the channels of one node's messages: to its peers over the network, and to itself in memory. */
export class Connector {
  #listener: Listener | undefined

  constructor(private readonly context: MessagesContext) {}

  get hasListened(): boolean {
    return this.#listener !== undefined
  }

  /** Throws or rejects if the node cannot have channels. */
  listen(accept: ChannelOptions['accept']): Promise<unknown> {
    const { host, service, isMultiplexed } = this.context
    const dedicated = host.openChannels({ service, maxFrameBytes, accept })
    const multiplexed = isMultiplexed ? host.openMultiplexedChannels({ service, accept }) : undefined
    this.#listener = { dedicated, multiplexed, accept }
    return Promise.all([dedicated.listening, multiplexed?.listening])
  }

  /** Whether a queue of this size may use the connection that the namespaces share. */
  canMultiplex(peer: PeerName, queuedBytes: number): boolean {
    return this.context.isMultiplexed && queuedBytes <= maxMultiplexedBytes && peer !== this.context.gossip.name
  }

  /** Call it only after `listen`. */
  connect(peer: PeerName, address: Address, isMultiplexed: boolean, events: DialledChannelEvents): Channel {
    if (this.#listener === undefined) throw new Error('the messages send before they listen')
    const { dedicated, multiplexed = dedicated, accept } = this.#listener
    if (peer === this.context.gossip.name) return this.#connectLocally(events, accept)
    return (isMultiplexed ? multiplexed : dedicated).connect(peer, address, events)
  }

  close(): void {
    this.#listener?.dedicated.close()
    this.#listener?.multiplexed?.close()
  }

  /** With a channel, what a node sends to itself has the same order, limits and encoding as everything else. */
  #connectLocally(dialler: DialledChannelEvents, accept: ChannelOptions['accept']): Channel {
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
