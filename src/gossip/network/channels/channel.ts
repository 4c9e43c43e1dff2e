import { Observable } from 'rxjs'
import type { Address } from '../../../lib/pure/address.js'
import type { PeerName } from '../../core/state/messages/message.js'

/**
 * A two-way connection to a peer that delivers complete binary frames in order.
 *
 * Channels are secured the same way as gossip, with keys, certificates and `admit`. Both ends verify each other's name,
 * cluster and protocol version before the first frame. With keys or certificates, traffic can't be replayed. None of
 * the methods throw.
 */
export interface Channel {
  readonly peer: PeerName
  /**
   * Queues a frame, which must not be modified afterward. Returns `false` if the caller should wait for `drained`
   * before writing more.
   */
  readonly write: (frame: Buffer) => boolean
  /**
   * Sends the queued frames, then closes. If the peer sent invalid input, describe it in `fault`. Both nodes will then
   * report a diagnostic.
   */
  readonly end: (fault?: string) => void
  /** Closes the channel or cancels the connection attempt immediately. Undelivered frames are dropped. */
  readonly destroy: () => void
}

/**
 * Callbacks for a channel's events. They never fire synchronously from the channel's methods, or after `end` or
 * `destroy`.
 */
export interface ChannelEvents {
  /**
   * Called with each frame. It's safe to keep a reference to the frame. If this callback throws, the channel reports
   * the error as a fault and calls `closed`.
   */
  readonly received: (frame: Buffer) => void
  /** Called when part of a frame arrives, which shows that the link is slow rather than dead. */
  readonly receiving?: () => void
  /** Called when there's room to write again after `write` returned `false`. */
  readonly drained: () => void
  /** Called if the channel can't be opened, fails, or is closed by the peer. No events follow. */
  readonly closed: (detail: string) => void
}

export interface DialledChannelEvents extends ChannelEvents {
  /** Called when the peer accepts the channel. Don't write before this. */
  readonly opened: () => void
}

export interface ChannelOptions {
  /** The service's name. A channel connects services with the same name on two nodes. */
  readonly service: string
  readonly maxFrameBytes: number
  /** Called when a peer opens a channel. The channel is writable immediately. */
  readonly accept: (channel: Channel) => ChannelEvents
}

export interface Channels {
  /**
   * A node with a custom transport opens a separate TCP port with the same number as its gossip port. This promise
   * rejects with a `BindError` if that TCP port is already in use.
   */
  readonly listening: Promise<void>
  /**
   * Makes one attempt to connect to a peer's gossip address, falling back to a tunnel. Calls `opened` or `closed`
   * within 5 s, though slow links and load can extend that deadline.
   */
  readonly connect: (peer: PeerName, at: Address, events: DialledChannelEvents) => Channel
  /** Stops accepting channels and closes this service's existing ones, without firing any more events. */
  readonly close: () => void
}

/** Anything that delivers complete frames in order: a connection, or a channel on top of one. */
export interface Link {
  readonly remote: string
  /**
   * The names in the other end's certificate and, if the certificate is currently invalid, the reason why. Only set
   * with TLS.
   */
  readonly certificate?: { readonly names: readonly string[]; readonly fault: string | undefined } | undefined
  /** Whoever receives the link must set these callbacks in the same turn. */
  events: ChannelEvents
  /** Queues a frame and returns whether there's room for more. */
  readonly write: (frame: Buffer) => boolean
  /** Pauses or resumes reading, to apply backpressure. Frames that have already been read are still delivered. */
  readonly setPaused: (isPaused: boolean) => void
  /** Closes after the queued frames are sent. */
  readonly end: () => void
  /** Closes immediately, dropping undelivered frames. */
  readonly destroy: () => void
}

/** A channel's underlying connection. It knows nothing about peers or keys. */
export interface FrameConnection extends Link {
  /**
   * The node that the tunnel goes through: the relay, or the peer itself if it called us back. Only set for tunnels.
   */
  readonly via?: PeerName
  /** Sends the parts as one frame. */
  readonly write: (...parts: Buffer[]) => boolean
  /** Marks the other end as authenticated, allowing it to send frames of up to this size. */
  readonly prove: (maxFrameBytes: number) => void
}

/** Opens and accepts connections, over TCP or a simulated network. */
export interface Connections {
  /**
   * Starts accepting connections on the node's bound address. Resolves to a function that stops listening, or rejects
   * with a `BindError`.
   */
  readonly listen: (accept: (connection: FrameConnection) => void) => Promise<() => Promise<void>>
  /**
   * Connects to an address. Returns an `attempt$` that never finishes synchronously.
   *
   * @param securing Called when the TCP connection is established and the TLS handshake starts. If given, the caller
   * must enforce the handshake timeout.
   */
  readonly dial$: (to: Address, securing?: () => void) => Observable<FrameConnection>
  /**
   * Runs a TLS handshake over a link, treating its frames as a byte stream. Returns an `attempt$`. Only set if TLS is
   * enabled.
   */
  readonly secure$?: ((link: Link, isDialler: boolean) => Observable<Link>) | undefined
}

/** The maximum frame size until the other end is authenticated. */
export const maxHandshakeBytes = 16 * 1024

export const ignored: ChannelEvents = { received: () => undefined, drained: () => undefined, closed: () => undefined }

/**
 * Creates a cold, cancelable operation that emits one value or errors. The subscriber takes ownership of the value. We
 * can't use a promise, because promises don't run in virtual time.
 *
 * @param start Starts the attempt and returns a function to cancel it. That function isn't called if the attempt
 * succeeds.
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

/** A link and the first frame received on it. */
export interface Answered<L extends Link = FrameConnection> {
  readonly link: L
  readonly frame: Buffer
}

/**
 * An `attempt$` that sends the optional greeting and waits for a frame. Destroys the link if the attempt fails or is
 * canceled.
 */
export const answer$ = <L extends Link>(link: L, greeting?: Buffer): Observable<Answered<L>> =>
  attempt$((succeed, fail) => {
    link.events = { ...ignored, received: (frame) => succeed({ link, frame }), closed: fail }
    if (greeting !== undefined) link.write(greeting)
    return link.destroy
  })
