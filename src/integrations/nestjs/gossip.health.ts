import { Inject, Injectable } from '@nestjs/common'
import { GossipService } from './services.js'

/** The result that `@nestjs/terminus` expects of a health indicator. */
export type GossipHealth<K extends string> = Record<
  K,
  { readonly status: 'up' | 'down'; readonly node: string; readonly livePeers: number }
>

/**
 * A health indicator for `@nestjs/terminus`: `up` while the node has joined and its shared maps are ready. Use it for
 * readiness. A node that is still looking for its cluster is `down`, and so is one that drains or has stopped.
 *
 * @example
 * \@Get('ready')
 * \@HealthCheck()
 * ready() { return this.health.check([() => this.gossip.isHealthy('cluster')]) }
 */
@Injectable()
export class GossipHealthIndicator {
  readonly #required: { readonly isReady: boolean }[] = []

  constructor(@Inject(GossipService) private readonly gossip: GossipService) {}

  /** Keeps the indicator `down` until a shared map is ready. `SharedMapModule` calls this for its map. */
  waitFor(map: { readonly isReady: boolean }): void {
    this.#required.push(map)
  }

  isHealthy<K extends string = 'gossip'>(key = 'gossip' as K): GossipHealth<K> {
    const { status, peers } = this.gossip
    const livePeers = [...peers.values()].filter((peer) => peer.status === 'alive').length
    const isUp = status.kind === 'ready' && this.#required.every(({ isReady }) => isReady)
    const health = { status: isUp ? 'up' : 'down', node: status.kind, livePeers } as const
    return { [key]: health } as GossipHealth<K>
  }
}
