import { filter, Subscription } from 'rxjs'
import {
  Adapter,
  type ClusterMessage,
  type ClusterResponse,
  ClusterAdapterWithHeartbeat,
  MessageType,
} from 'socket.io-adapter'
import type { Gossip, PeerName } from '../../index.js'
import type { Messages } from '../../messages/index.js'
import { expand, type ShortEvent, shorten } from './short-event.js'

/** The limit of Node's timers. Gossip replaces the heartbeats of the base class. */
const never = 2 ** 31 - 1

/** One namespace of a Socket.IO server. The base class does the work; this one tells it which servers there are and carries its messages. */
export class GossipAdapter extends ClusterAdapterWithHeartbeat {
  /** The topic of its messages, and the key under which each server publishes the id of its adapter. */
  readonly #topic: string
  /** The peers that have this namespace, by the id of their adapter. */
  readonly #peers = new Map<string, PeerName>()
  readonly #subscriptions = new Subscription()

  constructor(
    private readonly namespace: { readonly name: string },
    private readonly gossip: Gossip,
    private readonly messages: Messages,
  ) {
    super(namespace, { heartbeatInterval: never, heartbeatTimeout: Infinity })
    this.#topic = `grapevine-rx/socket.io${namespace.name}`
  }

  override init(): void {
    const { gossip, messages } = this
    const received$ = messages.of$<ClusterMessage | ShortEvent>(this.#topic)
    const unreachable$ = messages.lost$.pipe(filter(({ topic, reason }) => topic === this.#topic && reason !== 'full'))
    this.#subscriptions.add(received$.subscribe(({ peer, value }) => this.#take(peer, value)))
    this.#subscriptions.add(
      gossip
        .namespace('socket.io')
        .values$(this.#topic)
        .subscribe((ids) => this.#follow(ids)),
    )
    this.#subscriptions.add(unreachable$.subscribe(({ peer }) => this.#waitNoLongerFor(peer)))
    gossip.namespace('socket.io').set(this.#topic, this.uid)
  }

  override close(): void {
    super.close()
    this.#subscriptions.unsubscribe()
    this.gossip.namespace('socket.io').delete(this.#topic)
  }

  protected override doPublish(message: ClusterMessage): Promise<string> {
    orWarn(() => this.messages.broadcast(this.#topic, shorten(message) ?? message))
    return Promise.resolve('')
  }

  protected override doPublishResponse(id: string, response: ClusterResponse): Promise<void> {
    const peer = this.#peers.get(id)
    if (peer !== undefined) orWarn(() => this.messages.send(peer, this.#topic, response))
    return Promise.resolve()
  }

  /** A message may come from a server that gossip does not know yet, and also from one that it considers failed. */
  #take(peer: PeerName, message: ClusterMessage | ShortEvent): void {
    if (Array.isArray(message)) return Adapter.prototype.broadcast.apply(this, expand(message)) // to local clients
    const { uid } = message
    const isNew = !this.#peers.has(uid)
    this.#peers.set(uid, peer)
    this.onMessage(message)
    if (isNew && (this.gossip.peers.get(peer)?.status ?? 'alive') !== 'alive') this.#remove(uid)
  }

  #follow(ids: ReadonlyMap<PeerName, unknown>): void {
    const known = new Set(ids.values())
    for (const id of this.#peers.keys()) if (!known.has(id)) this.#remove(id)
    for (const [peer, id] of ids) {
      if (typeof id !== 'string' || id === this.uid) continue
      this.#peers.set(id, peer)
      this.#tell(id, MessageType.HEARTBEAT)
    }
  }

  /** Pending requests continue without this peer. It stays a member, because only the connection may have broken. */
  #waitNoLongerFor(peer: PeerName): void {
    for (const [id, name] of this.#peers) {
      if (name !== peer) continue
      this.#tell(id, MessageType.ADAPTER_CLOSE)
      this.#tell(id, MessageType.HEARTBEAT)
    }
  }

  #remove(id: string): void {
    this.#peers.delete(id)
    this.#tell(id, MessageType.ADAPTER_CLOSE)
  }

  /** The base class learns about servers from their messages only, so this makes one up. */
  #tell(uid: string, type: MessageType.HEARTBEAT | MessageType.ADAPTER_CLOSE): void {
    this.onMessage({ uid, nsp: this.namespace.name, type })
  }
}

/** A value may be too long or circular. The base class has no way to tell the application, so this is a warning of the process. */
const orWarn = (send: () => void): void => {
  try {
    send()
  } catch (cause) {
    process.emitWarning(`a Socket.IO packet stays on this server: ${(cause as Error).message}`, 'GrapevineWarning')
  }
}
