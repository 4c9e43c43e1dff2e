import type { BroadcastFlags, Room } from 'socket.io-adapter'
import type { Data, IoNamespace, IoSocket } from './socket-io.js'

/** The sockets of a namespace that are in one of `rooms` and in none of `except`. Without `rooms`, all rooms count. The names are shortened. */
export interface Selection {
  readonly namespace: string
  readonly rooms: readonly Room[]
  readonly except: readonly Room[]
}

/** What `socketsJoin`, `socketsLeave` and `disconnectSockets` do to the selected sockets. */
export type Command = readonly ['join' | 'leave', rooms: Room[]] | readonly ['disconnect', closesConnection: boolean]

/** The callbacks of an event that asks for acknowledgements: for its receivers on one server, and for each answer. */
export type Count = (clients: number) => void
export type Ack = (answer: unknown) => void

export interface LocalSockets {
  readonly nsp: IoNamespace
  deliver(selection: Selection, data: Data, flags: BroadcastFlags, offset: string | undefined): void
  /** Returns the number of receivers, and a function that ends the wait for their answers. */
  ask(selection: Selection, data: Data, flags: BroadcastFlags, ack: Ack): [number, () => void]
  execute(selection: Selection, command: Command): void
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
