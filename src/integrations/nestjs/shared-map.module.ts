import { type DynamicModule, Inject, Module } from '@nestjs/common'
import { defer } from 'rxjs'
import { createSharedMap, type SharedMapOptions } from '../../shared-map/index.js'
import { GossipService } from './services.js'
import { delayStart } from './startup.js'

/** The injection token of a shared map, for `app.get` and for `inject` of a factory. */
export const sharedMapToken = (name: string): string => `SharedMap(${name})`

/**
 * Injects the map of a `SharedMapModule`.
 *
 * @example constructor(\@InjectSharedMap('flags') private readonly flags: SharedMap<{ beta: boolean }>) {}
 */
export const InjectSharedMap = (name: string): ReturnType<typeof Inject> => Inject(sharedMapToken(name))

/**
 * Provides a shared map to the whole application. Import it once for each map. The node is not ready before the map is.
 *
 * @example imports: [GossipModule.forRoot(options), SharedMapModule.forRoot('flags', { schema })]
 */
@Module({})
export class SharedMapModule {
  /** The parameters are those of `createSharedMap`. */
  static forRoot(name: string, options?: SharedMapOptions): DynamicModule {
    const provide = sharedMapToken(name)
    const useFactory = (gossip: GossipService) => {
      const map = createSharedMap(gossip, name, options)
      const ready$ = defer(() => map.ready())
      delayStart(gossip, `the shared map ${name}`, ready$)
      return map
    }
    const providers = [{ provide, inject: [GossipService], useFactory }]
    return { module: SharedMapModule, global: true, providers, exports: [provide] }
  }
}
