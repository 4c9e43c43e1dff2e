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

/** How much a loopback channel buffers. Without a limit, it would hold a second copy of the whole queue. */
const maxLoopbackBytes = 1024 * 1024

/** Opens and accepts message channels: network channels to peers, and an in-memory one to ourselves. */
export class Connector {
  #listener: Listener | undefined

  constructor(private readonly context: MessagesContext) {}

  get hasListened(): boolean {
    return this.#listener !== undefined
  }

  /** Starts accepting channels. Throws or rejects if the node doesn't support them. */
  listen(accept: ChannelOptions['accept']): Promise<unknown> {
    const { host, service, isMultiplexed } = this.context
    const dedicated = host.openChannels({ service, maxFrameBytes, accept })
    const multiplexed = isMultiplexed ? host.openMultiplexedChannels({ service, accept }) : undefined
    this.#listener = { dedicated, multiplexed, accept }
    return Promise.all([dedicated.listening, multiplexed?.listening])
  }

  /** Whether a queue of this size may use the connection shared between namespaces. */
  canMultiplex(peer: PeerName, queuedBytes: number): boolean {
    return this.context.isMultiplexed && queuedBytes <= maxMultiplexedBytes && peer !== this.context.gossip.name
  }

  /** Opens a channel to a peer. Call `listen` first. */
  connect(peer: PeerName, address: Address, isMultiplexed: boolean, events: DialledChannelEvents): Channel {
    if (this.#listener === undefined) throw new Error('connect() was called before listen()')
    const { dedicated, multiplexed = dedicated, accept } = this.#listener
    if (peer === this.context.gossip.name) return this.#connectLocally(events, accept)
    return (isMultiplexed ? multiplexed : dedicated).connect(peer, address, events)
  }

  close(): void {
    this.#listener?.dedicated.close()
    this.#listener?.multiplexed?.close()
  }

  /** Opens a loopback channel, so messages to ourselves get the same ordering, limits and encoding as any others. */
  #connectLocally(dialler: DialledChannelEvents, accept: ChannelOptions['accept']): Channel {
    const { scheduler, gossip } = this.context
    let isOpen = true
    const later = (event: () => void): void => {
      scheduler.schedule(() => {
        if (isOpen) event()
      })
    }
    const channelTo = (other: () => ChannelEvents, drained?: () => void): Channel => {
      let bufferedBytes = 0
      const write = (frame: Buffer): boolean => {
        bufferedBytes += frame.length
        const hasRoom = bufferedBytes < maxLoopbackBytes
        later(() => {
          bufferedBytes -= frame.length
          other().received(frame)
        })
        if (!hasRoom && drained !== undefined) later(drained)
        return hasRoom
      }
      const close = (): void => {
        if (isOpen) scheduler.schedule(() => other().closed('the connection was closed'))
        isOpen = false
      }
      return { peer: gossip.name, write, end: close, destroy: close }
    }
    const acceptor = accept(channelTo(() => dialler))
    later(dialler.opened)
    return channelTo(() => acceptor, dialler.drained)
  }
}
