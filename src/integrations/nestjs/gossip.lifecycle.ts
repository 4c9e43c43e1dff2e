import {
  type BeforeApplicationShutdown,
  Inject,
  Injectable,
  Logger,
  type OnApplicationBootstrap,
  type OnModuleInit,
} from '@nestjs/common'
import { GossipService } from './gossip.service.js'

/**
 * Starts the node with the application and lets it leave the cluster when the application shuts down.
 *
 * The node leaves before the server closes: that completes the node's streams and with them the open `@Sse` responses,
 * which the server would otherwise wait for.
 */
@Injectable()
export class GossipLifecycle implements OnModuleInit, OnApplicationBootstrap, BeforeApplicationShutdown {
  readonly #logger = new Logger('Gossip')

  constructor(@Inject(GossipService) private readonly gossip: GossipService) {}

  onModuleInit(): void {
    const levels = { info: 'log', warning: 'warn', error: 'error' } as const
    this.gossip.diagnostics$.subscribe(({ severity, kind, message }) =>
      this.#logger[levels[severity]](`${kind}: ${message}`),
    )
  }

  async onApplicationBootstrap(): Promise<void> {
    await this.gossip.start()
  }

  async beforeApplicationShutdown(): Promise<void> {
    await this.gossip.leave()
  }
}
