import type { Address } from '../../core/lib/address.js'
import type { ChannelEvents } from './channel.js'

/** A connection below a channel. It carries frames whole and in order, and knows nothing about peers or keys. */
export interface FrameConnection {
  /** The `host:port` of the other end on the network. */
  readonly remote: string
  /** The names in the other end's certificate, and why it is not accepted now. Left out without TLS. */
  readonly certificate?: { readonly names: readonly string[]; readonly fault: string | undefined } | undefined
  /** Sends the parts as one frame. Returns whether there is room for more. */
  readonly write: (parts: readonly Buffer[]) => boolean
  /** The other end is authenticated, and may now send frames of this size. */
  readonly prove: (maxFrameBytes: number) => void
  /** Closes after the queued frames are sent. */
  readonly end: () => void
  /** Closes at once, and drops the frames that have not arrived. */
  readonly destroy: () => void
}

/** Starts to use a new connection. */
export type Attach = (connection: FrameConnection) => ChannelEvents

/** How a process connects to others: by TCP, or in tests by a simulated network. */
export interface Connections {
  /** Accepts connections at the node's bound address. Resolves to a function that stops this. Rejects with a `BindError`. */
  readonly listen: (bound: Address, attach: Attach) => Promise<() => Promise<void>>
  /** Calls `attach` or `failed` in a later turn. Returns a function that cancels the attempt. */
  readonly dial: (to: Address, attach: Attach, failed: (detail: string) => void) => () => void
}
