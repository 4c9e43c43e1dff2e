/** The parts of Socket.IO 4 that the adapter uses. `socket.io-adapter` declares them as `any`, and `socket.io` is not a dependency. */
import type { Adapter, Room } from 'socket.io-adapter'

/** The name of an event, and its arguments. */
export type Data = readonly unknown[]

/** An event for clients. */
export interface Packet {
  readonly type: number
  readonly data: Data
  /** The number of the acknowledgement, if the event asks for one. */
  readonly id?: number
}

export interface IoServer {
  readonly _opts: { readonly connectionStateRecovery?: { readonly maxDisconnectionDuration: number } }
}

export interface IoNamespace {
  readonly name: string
  readonly server: IoServer
  readonly adapter: Adapter
  readonly sockets: ReadonlyMap<string, IoSocket>
  use(middleware: (socket: IoSocket, next: () => void) => void): void
  prependListener(event: 'connect', listener: (socket: IoSocket) => void): void
  _onServerSideEmit(data: Data): void
}

export interface IoSocket {
  /** Public: other clients may know it. */
  readonly id: string
  /** Private: only the client knows it, so it proves who may recover the session. */
  readonly pid: string
  readonly recovered: boolean
  readonly rooms: ReadonlySet<Room>
  readonly data: unknown
  readonly handshake: { readonly auth: { readonly offset?: unknown } }
  readonly acks: Map<number, unknown>
  readonly conn: { close(discard: true): void }
  join(room: Room): unknown
  packet(packet: Packet): void
  _onclose(reason: 'transport close'): void
}

/** The sockets of a namespace that are in one of `rooms` and in none of `except`. Without `rooms`, all rooms count. The names are shortened. */
export interface Selection {
  readonly namespace: string
  readonly rooms: readonly Room[]
  readonly except: readonly Room[]
}

/** Ends a connection as a network failure would, so that the client connects again by itself. */
export const interrupt = (socket: IoSocket): void => {
  socket._onclose('transport close') // at once, whatever the state of the transport
  socket.conn.close(true)
}
