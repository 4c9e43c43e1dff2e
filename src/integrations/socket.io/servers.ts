import { type BroadcastFlags, type ClusterMessage, type ClusterResponse, MessageType } from 'socket.io-adapter'
import type { Gossip, Namespace, PeerName } from '../../index.js'
import { messageOf } from '../../lib/show.js'
import type { Messages } from '../../messages/index.js'

/**
 * A broadcast without acknowledgements, which nearly all messages are. It leaves out the nested objects of a `ClusterMessage`,
 * because writing and parsing JSON is the largest cost of the adapter.
 */
export type ShortEvent = [namespace: string, data: unknown, rooms: string[], except?: string[], flags?: BroadcastFlags]

export type Packet = ClusterMessage | ShortEvent

/** The adapter of one namespace. */
export interface Listener {
  receive(peer: PeerName, packet: Packet): void
  /** A peer has become a server, or has ceased to be one. */
  updateServer(peer: PeerName): void
}

const topic = 'grapevine-rx/socket.io'
const serverKey = 'server'

/**
 * Connects all namespaces of this node with the other servers.
 *
 * Clients choose the names and the number of dynamic namespaces, so gossip must not carry them. A server publishes one key, and also
 * answers for the namespaces that it does not have.
 */
export class Servers {
  readonly #keys: Namespace
  readonly #listeners = new Map<string, readonly Listener[]>()
  #peers: ReadonlySet<PeerName> = new Set()

  constructor(
    private readonly gossip: Pick<Gossip, 'name' | 'namespace' | 'status'>,
    private readonly messages: Messages,
  ) {
    this.#keys = gossip.namespace('socket.io')
    this.#keys.values$(serverKey).subscribe((servers) => this.#follow([...servers.keys()]))
    messages.of$<Packet>(topic).subscribe(({ peer, value }) => this.#guard(peer, () => this.#receive(peer, value)))
  }

  has(peer: PeerName): boolean {
    return this.#peers.has(peer)
  }

  add(namespace: string, listener: Listener): void {
    if (this.#listeners.size === 0) this.#keys.set(serverKey, true)
    this.#listeners.set(namespace, [...(this.#listeners.get(namespace) ?? []), listener])
    for (const peer of this.#peers) listener.updateServer(peer)
  }

  remove(namespace: string, listener: Listener): void {
    const others = this.#listeners.get(namespace)?.filter((other) => other !== listener) ?? []
    if (others.length > 0) this.#listeners.set(namespace, others)
    else this.#listeners.delete(namespace)
    if (this.#listeners.size === 0 && this.gossip.status.kind !== 'stopped') this.#keys.delete(serverKey)
  }

  /** Sends to one server, or to all. A value may be too long or circular, and Socket.IO has no way to tell the caller. */
  send(peer: PeerName | undefined, packet: Packet | ClusterResponse): void {
    try {
      if (peer === undefined) this.messages.broadcast(topic, packet)
      else this.messages.send(peer, topic, packet)
    } catch (cause) {
      process.emitWarning(`a Socket.IO packet stays on this server: ${messageOf(cause)}`, 'GrapevineWarning')
    }
  }

  #follow(servers: readonly PeerName[]): void {
    const before = this.#peers
    this.#peers = new Set(servers.filter((name) => name !== this.gossip.name))
    for (const peer of [...before, ...this.#peers]) {
      if (before.has(peer) === this.has(peer)) continue
      for (const listener of [...this.#listeners.values()].flat()) this.#guard(peer, () => listener.updateServer(peer))
    }
  }

  #receive(peer: PeerName, packet: Packet): void {
    const listeners = this.#listeners.get(Array.isArray(packet) ? packet[0] : packet.nsp)
    if (listeners !== undefined) for (const listener of listeners) listener.receive(peer, packet)
    else if (!Array.isArray(packet)) this.#answerWithoutNamespace(peer, packet)
  }

  #answerWithoutNamespace(peer: PeerName, message: ClusterMessage): void {
    const requestId = 'data' in message && 'requestId' in message.data ? message.data.requestId : undefined
    if (requestId === undefined) return
    const header = { uid: this.gossip.name, nsp: message.nsp }
    if (message.type === MessageType.FETCH_SOCKETS) {
      this.send(peer, { ...header, type: MessageType.FETCH_SOCKETS_RESPONSE, data: { requestId, sockets: [] } })
    } else if (message.type === MessageType.SERVER_SIDE_EMIT) {
      this.send(peer, { ...header, type: MessageType.ADAPTER_CLOSE }) // ends the wait without adding a response
    } else if (message.type === MessageType.BROADCAST && this.#listeners.size > 0) {
      // Socket.IO needs exactly one count from each server, and a node whose server has closed is none.
      this.send(peer, { ...header, type: MessageType.BROADCAST_CLIENT_COUNT, data: { requestId, clientCount: 0 } })
    }
  }

  /** Socket.IO calls the application's listeners and callbacks from here, and a packet may be malformed. */
  #guard(peer: PeerName, work: () => void): void {
    try {
      work()
    } catch (cause) {
      const message = `Socket.IO or one of its listeners threw at an event of ${peer}: ${messageOf(cause)}`
      this.#keys.report({ kind: 'handler-failed', peer, message })
    }
  }
}
