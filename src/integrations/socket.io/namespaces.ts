import type { BroadcastFlags, Room } from 'socket.io-adapter'
import type { EventData, IoNamespace, IoSocket } from './socket-io.js'

/** The sockets of a namespace that are in one of `rooms` and in none of `except`. Without `rooms`, all rooms count. The names are shortened. */
export interface Selection {
  readonly namespace: string
  readonly rooms: readonly Room[]
  readonly except: readonly Room[]
}

/** An event for clients. */
export interface Broadcast {
  readonly selection: Selection
  readonly data: EventData
  readonly flags: BroadcastFlags
}

/** What `socketsJoin`, `socketsLeave` and `disconnectSockets` do to the selected sockets. */
export type SocketCommand =
  | { readonly kind: 'join' | 'leave'; readonly rooms: Room[] }
  | { readonly kind: 'disconnect'; readonly closesConnection: boolean }

/** The callbacks of a broadcast with acknowledgements. One gets the number of clients on a server, and the other each answer. */
export type CountCallback = (clients: number) => void
export type AckCallback = (answer: unknown) => void

/** The acknowledgements that the local clients owe for one event. */
export interface PendingAcks {
  /** How many clients were sent the event. */
  readonly clients: number
  /** Ends the wait for their answers. */
  readonly cancel: () => void
}

/** The sockets of one namespace that are connected to this server. */
export interface LocalSockets {
  readonly nsp: IoNamespace
  /** With an `offset`, the clients can recover from this event on. */
  deliver(event: Broadcast, offset: string | undefined): void
  ask(event: Broadcast, ack: AckCallback): PendingAcks
  execute(selection: Selection, command: SocketCommand): void
  find(selection: Selection): Promise<IoSocket[]>
}

/**
 * The open namespaces of this server.
 *
 * Clients choose the names and the number of dynamic namespaces, so the servers do not announce them. A server also answers for a
 * namespace that it does not have.
 */
export class Namespaces {
  readonly #byName = new Map<string, readonly LocalSockets[]>()

  get isEmpty(): boolean {
    return this.#byName.size === 0
  }

  /** A name has two entries if `cleanupEmptyChildNamespaces` has removed a namespace while a client was connecting to it. */
  get(name: string): readonly LocalSockets[] {
    return this.#byName.get(name) ?? []
  }

  add(name: string, local: LocalSockets): void {
    if (!this.get(name).includes(local)) this.#byName.set(name, [...this.get(name), local])
  }

  remove(name: string, local: LocalSockets): void {
    const others = this.get(name).filter((other) => other !== local)
    if (others.length > 0) this.#byName.set(name, others)
    else this.#byName.delete(name)
  }
}
