import {
  Adapter,
  type ClusterMessage,
  type ClusterResponse,
  ClusterAdapterWithHeartbeat,
  MessageType,
} from 'socket.io-adapter'
import type { PeerName } from '../../index.js'
import type { Listener, Packet, Servers, ShortEvent } from './servers.js'

/** The limit of Node's timers. Gossip replaces the heartbeats of the base class. */
const never = 2 ** 31 - 1

/** `PacketType.EVENT` of the Socket.IO protocol. */
const eventType = 2

/**
 * One namespace of a Socket.IO server. The base class does the work; this one tells it which servers there are and carries its messages.
 * The base class knows each server by the name of its node.
 */
export class GossipAdapter extends ClusterAdapterWithHeartbeat implements Listener {
  constructor(
    private readonly namespace: { readonly name: string },
    private readonly servers: Servers,
  ) {
    super(namespace, { heartbeatInterval: never, heartbeatTimeout: Infinity })
  }

  override init(): void {
    this.servers.add(this.namespace.name, this)
  }

  override close(): void {
    super.close()
    this.servers.remove(this.namespace.name, this)
  }

  receive(peer: PeerName, packet: Packet): void {
    if (Array.isArray(packet)) return this.#emitLocally(packet)
    this.onMessage({ ...packet, uid: peer })
    // The base class adds the sender of any message, and removes one that closes its namespace. Only gossip decides that here.
    this.updateServer(peer)
  }

  /** The base class learns about servers from their messages only, so this makes one up. */
  updateServer(peer: PeerName): void {
    const type = this.servers.has(peer) ? MessageType.HEARTBEAT : MessageType.ADAPTER_CLOSE
    this.onMessage({ uid: peer, nsp: this.namespace.name, type })
  }

  protected override doPublish(message: ClusterMessage): Promise<string> {
    this.servers.send(undefined, shorten(message))
    return Promise.resolve('')
  }

  protected override doPublishResponse(peer: PeerName, response: ClusterResponse): Promise<void> {
    this.servers.send(peer, response)
    return Promise.resolve()
  }

  #emitLocally([, data, rooms, except, flags = {}]: ShortEvent): void {
    const options = { rooms: new Set(rooms), except: new Set(except), flags }
    Adapter.prototype.broadcast.call(this, { type: eventType, data }, options)
  }
}

const shorten = (message: ClusterMessage): Packet => {
  if (message.type !== MessageType.BROADCAST || message.data.requestId !== undefined) return message
  const { type, data } = message.data.packet as { readonly type: number; readonly data: unknown }
  const { rooms, except, flags } = message.data.opts
  if (type !== eventType) return message
  const isPlain = except.length === 0 && Object.keys({ ...flags }).length === 0
  return isPlain ? [message.nsp, data, rooms] : [message.nsp, data, rooms, except, flags]
}
