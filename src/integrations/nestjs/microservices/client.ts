import { Inject, Injectable } from '@nestjs/common'
import { ClientProxy, type ReadPacket, type WritePacket } from '@nestjs/microservices'
import { GossipService, MessagesService } from '../services.js'
import { callTopic, eventTopic, type Reply } from './wire.js'

type Pattern = Parameters<ClientProxy['normalizePattern']>[0]

/**
 * Nest's `ClientProxy` over the cluster. List it in the `providers` of a module.
 *
 * `send` calls the least busy process with a `@MessagePattern` for the pattern, which may be this one. It errors with what the handler
 * has thrown, as Nest's exception filters shape it, or with a `RequestError` of `grapevine-rx/messages`. `emit` reaches every process
 * with an `@EventPattern` for it.
 *
 * @example
 * constructor(private readonly client: GossipClient) {}
 * price(sku: string) { return this.client.send<number>('price', sku) }
 */
@Injectable()
export class GossipClient extends ClientProxy {
  constructor(
    @Inject(GossipService) private readonly gossip: GossipService,
    @Inject(MessagesService) private readonly messages: MessagesService,
  ) {
    super()
  }

  /** Resolves at once: the connections belong to the node. */
  connect(): Promise<void> {
    return Promise.resolve()
  }

  /** Does nothing: the connections belong to the node. */
  close(): void {
    // Calls stay possible while the application shuts down.
  }

  /** Returns the `MessagesService`. */
  // eslint-disable-next-line @typescript-eslint/no-unnecessary-type-parameters -- Nest's signature
  unwrap<T = MessagesService>(): T {
    return this.messages as T
  }

  protected publish({ pattern, data }: ReadPacket<unknown>, callback: (packet: WritePacket) => void): () => void {
    const call = this.messages.streamAny<Reply>(callTopic(this.normalizePattern(pattern as Pattern)), data).subscribe({
      next: callback,
      error: (err: unknown) => callback({ err }),
      complete: () => callback({ isDisposed: true }),
    })
    return () => call.unsubscribe()
  }

  protected dispatchEvent<T>({ pattern, data }: ReadPacket<unknown>): Promise<T> {
    const topic = eventTopic(this.normalizePattern(pattern as Pattern))
    this.messages.broadcast(topic, data)
    this.messages.send(this.gossip.name, topic, data)
    return Promise.resolve(undefined as T)
  }
}
