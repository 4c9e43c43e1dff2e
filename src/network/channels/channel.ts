import type { Address } from '../../core/lib/address.js'
import type { PeerName } from '../../core/state/messages/message.js'

/**
 * A connection to a peer that carries binary frames in both directions, whole and in order.
 *
 * It has the protection of the node's gossip: keys, certificates and `admit`. Both ends have checked each other's name, cluster and
 * protocol version before the first frame. With keys or certificates nobody can replay it. No method throws.
 */
export interface Channel {
  readonly peer: PeerName
  /** Queues a frame, which must not change afterwards. Returns `false` if the caller should wait for `drained` before the next one. */
  readonly write: (frame: Buffer) => boolean
  /** Sends the queued frames, then closes. A `fault` describes invalid input: both nodes report it on `diagnostics$`. */
  readonly end: (fault?: string) => void
  /** Closes at once, or stops connecting. Frames that have not arrived are dropped. */
  readonly destroy: () => void
}

/** What happens on a channel. No event occurs during a call of its methods, or after `end` or `destroy`. */
export interface ChannelEvents {
  /** The receiver may keep the frame. If this throws, the channel reports the error's message as a fault, and `closed` follows. */
  readonly received: (frame: Buffer) => void
  /** There is room again after `write` has returned `false`. */
  readonly drained: () => void
  /** The channel could not be opened, has failed, or was closed by the peer. This is the last event. */
  readonly closed: (detail: string) => void
}

/** What happens on a channel that this node opens. */
export interface DialledChannelEvents extends ChannelEvents {
  /** The peer has accepted the channel. Do not write before this event. */
  readonly opened: () => void
}

export interface ChannelOptions {
  /** Names the user of the channels. A channel connects the same service of two nodes. */
  readonly service: string
  /** A longer frame from a peer is a fault. */
  readonly maxFrameBytes: number
  /** Takes a channel that a peer has opened. It can be written to at once. */
  readonly accept: (channel: Channel) => ChannelEvents
}

/** The channels of one service of a node. */
export interface Channels {
  /** Rejects with a `BindError` if a custom transport has no TCP port, and the one of its number is in use. */
  readonly listening: Promise<void>
  /** Makes one attempt to reach a peer at its gossip address, or else through a tunnel. `opened` or `closed` follows within 5 s, or more on slow links. */
  readonly connect: (peer: PeerName, at: Address, events: DialledChannelEvents) => Channel
  /** Stops accepting, and ends the channels of this service without further events. */
  readonly close: () => void
}
