import { Observable } from 'rxjs'
import type { Address } from '../../../lib/pure/address.js'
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
  /** A further part of a frame has arrived, and the frame is still incomplete. So the link is slow, and not dead. */
  readonly receiving?: () => void
  /** There is room again after `write` has returned `false`. */
  readonly drained: () => void
  /** The channel could not be opened, has failed, or was closed by the peer. This is the last event. */
  readonly closed: (detail: string) => void
}

export interface DialledChannelEvents extends ChannelEvents {
  /** The peer has accepted the channel. Do not write before this event. */
  readonly opened: () => void
}

export interface ChannelOptions {
  /** Names the user of the channels. A channel connects the same service of two nodes. */
  readonly service: string
  readonly maxFrameBytes: number
  /** Takes a channel that a peer has opened. It can be written to at once. */
  readonly accept: (channel: Channel) => ChannelEvents
}

export interface Channels {
  /** Rejects with a `BindError` if a custom transport has no TCP port, and the one of its number is in use. */
  readonly listening: Promise<void>
  /** Makes one attempt to reach a peer at its gossip address, or else through a tunnel. `opened` or `closed` follows within 5 s, or more on slow links and under load. */
  readonly connect: (peer: PeerName, at: Address, events: DialledChannelEvents) => Channel
  /** Stops accepting, and ends the channels of this service without further events. */
  readonly close: () => void
}

/** Carries frames whole and in order: a connection, or a channel on top of one. */
export interface Link {
  readonly remote: string
  /** The names in the other end's certificate, and why it is not accepted now. Left out without TLS. */
  readonly certificate?: { readonly names: readonly string[]; readonly fault: string | undefined } | undefined
  /** The code that receives the link sets them in the same turn. */
  events: ChannelEvents
  /** Returns whether there is room for more. */
  readonly write: (frame: Buffer) => boolean
  /** Stops or continues to read from the network, so that the other end has to wait. Frames that were read already still arrive. */
  readonly setPaused: (isPaused: boolean) => void
  /** Closes after the queued frames are sent. */
  readonly end: () => void
  /** Closes at once, and drops the frames that have not arrived. */
  readonly destroy: () => void
}

/** A connection below a channel. It knows nothing about peers or keys. */
export interface FrameConnection extends Link {
  /** Only for a tunnel: the relay, or the peer itself if it has called back. */
  readonly via?: PeerName
  /** Sends the parts as one frame. */
  readonly write: (...parts: Buffer[]) => boolean
  /** The other end is authenticated, and may now send frames of this size. */
  readonly prove: (maxFrameBytes: number) => void
}

/** How a process connects to others: by TCP, or in tests by a simulated network. */
export interface Connections {
  /** Accepts connections at the node's bound address. Resolves to a function that stops this. Rejects with a `BindError`. */
  readonly listen: (accept: (connection: FrameConnection) => void) => Promise<() => Promise<void>>
  /**
   * An `attempt$` that ends in a later turn.
   *
   * @param securing Called when the machine has accepted the connection, if a TLS handshake follows. The caller then limits its time.
   */
  readonly dial$: (to: Address, securing?: () => void) => Observable<FrameConnection>
  /** Only with certificates: an `attempt$` of a TLS handshake over a link whose frames are the chunks of a byte stream. */
  readonly secure$?: ((link: Link, isDialler: boolean) => Observable<Link>) | undefined
}

/** The limit for a frame of a connection before the other end is authenticated. */
export const maxHandshakeBytes = 16 * 1024

export const ignored: ChannelEvents = { received: () => undefined, drained: () => undefined, closed: () => undefined }

/**
 * Cold. Emits one value, which then belongs to the subscriber, or fails. A promise would not work in virtual time.
 *
 * @param start Returns a function that cancels the attempt. It is not called after a success.
 */
export const attempt$ = <T>(
  start: (succeed: (value: T) => void, fail: (detail: string) => void) => () => void,
): Observable<T> =>
  new Observable((subscriber) => {
    let hasSucceeded = false
    const succeed = (value: T): void => {
      hasSucceeded = true
      subscriber.next(value)
      subscriber.complete()
    }
    const cancel = start(succeed, (detail) => subscriber.error(new Error(detail)))
    return () => {
      if (!hasSucceeded) cancel()
    }
  })

/** A link, and the first frame that has arrived on it. */
export interface Answered<L extends Link = FrameConnection> {
  readonly link: L
  readonly frame: Buffer
}

/** An `attempt$` that writes the greeting, if there is one, and waits for a frame. It destroys the link unless one arrives. */
export const answer$ = <L extends Link>(link: L, greeting?: Buffer): Observable<Answered<L>> =>
  attempt$((succeed, fail) => {
    link.events = { ...ignored, received: (frame) => succeed({ link, frame }), closed: fail }
    if (greeting !== undefined) link.write(greeting)
    return link.destroy
  })
