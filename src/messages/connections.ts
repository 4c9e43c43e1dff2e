import type { Address, PeerName } from '../index.js'

/** What happens on a connection. No event occurs during a call of one of the connection's methods. */
export interface ConnectionEvents {
  readonly received: (bytes: Buffer) => void
  /** Called at most once. `detail` says what went wrong. */
  readonly closed: (detail: string) => void
}

/** What happens on a connection that this side opens. */
export interface DialEvents extends ConnectionEvents {
  /** The connection takes writes from now on. It is never called before `connect` has returned. */
  readonly connected: () => void
}

/** One end of an ordered and reliable stream of bytes. */
export interface Connection {
  readonly write: (bytes: Buffer) => void
  /** The side that connected drops all bytes that have not arrived yet. The side that accepted still sends its last ones. */
  readonly close: () => void
}

/** Who opened a connection, as far as the network knows. */
export interface Caller {
  /** The IP address. */
  readonly address: string
  readonly certificate?: { readonly names: readonly string[]; readonly fault: string | undefined } | undefined
}

/** Takes a connection that another process opened. */
export type Accept = (connection: Connection, caller: Caller) => ConnectionEvents

/** A port on which others connect. */
export interface Listener {
  readonly port: number
  readonly close: () => Promise<void>
}

/** How processes connect to each other: by TCP, or in tests by a simulated network. */
export interface Connections {
  /** Rejects with a `BindError` if it cannot listen there. */
  readonly listen: (at: Address, accept: Accept) => Promise<Listener>
  /** The connection closes if the peer cannot be reached. */
  readonly connect: (peer: PeerName, at: Address, events: DialEvents) => Connection
}
