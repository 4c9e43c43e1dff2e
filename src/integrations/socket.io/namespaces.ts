import type { BroadcastFlags, Room } from 'socket.io-adapter'
import type { EventData, IoNamespace, IoSocket } from './socket-io.js'

/**
 * Selects a namespace's sockets that are in any of `rooms` and none of `except`. An empty `rooms` matches every socket.
 * Names have been through `shorten`.
 */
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

/**
 * Callbacks for a broadcast with acknowledgements. `CountCallback` receives a server's client count, and `AckCallback`
 * receives each acknowledgement.
 */
export type CountCallback = (clients: number) => void
export type AckCallback = (answer: unknown) => void

/** The acknowledgements we're expecting from local clients for one event. */
export interface PendingAcks {
  /** How many clients were sent the event. */
  readonly clients: number
  /** Stops waiting for the acknowledgements. */
  readonly cancel: () => void
}

/** A namespace's sockets on this server. */
export interface LocalSockets {
  readonly nsp: IoNamespace
  /** Sends an event to local clients. If `offset` is given, they can use it as a recovery point. */
  deliver(event: Broadcast, offset: string | undefined): void
  ask(event: Broadcast, ack: AckCallback): PendingAcks
  execute(selection: Selection, command: SocketCommand): void
  find(selection: Selection): Promise<IoSocket[]>
}

/**
 * This server's open Socket.IO namespaces.
 *
 * Servers don't tell each other which namespaces they have, because clients can create any number of dynamic ones. A
 * server can therefore be asked about a namespace that it doesn't have, and responds with an empty result.
 */
export class Namespaces {
  readonly #byName = new Map<string, readonly LocalSockets[]>()

  get isEmpty(): boolean {
    return this.#byName.size === 0
  }

  /**
   * Returns the open namespaces with this name. There can be two if `cleanupEmptyChildNamespaces` removed the namespace
   * while a client was connecting to it. That client ends up in the removed namespace, while Socket.IO creates a new
   * one for later clients.
   */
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
