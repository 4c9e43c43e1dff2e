import { type DynamicModule, type FactoryProvider, Inject, Module, type ModuleMetadata } from '@nestjs/common'
import { createEntities, type EntitiesOptions } from '../../entities/index.js'
import { GossipHooks } from './gossip.hooks.js'
import { GossipService } from './services.js'

/** The injection token of the entities of one type, for `app.get` and for `inject` of a factory. */
export const entitiesToken = (type: string): string => `Entities(${type})`

/**
 * Injects the entities of an `EntitiesModule`.
 *
 * @example constructor(\@InjectEntities('counter') private readonly counters: Entities<number, number, number>) {}
 */
export const InjectEntities = (type: string): ReturnType<typeof Inject> => Inject(entitiesToken(type))

/** Options that depend on other providers, such as the database for `load` and `save`. */
export interface EntitiesModuleAsyncOptions<S, C, R> extends Pick<ModuleMetadata, 'imports'> {
  readonly inject?: FactoryProvider['inject']
  readonly useFactory: (...dependencies: never[]) => EntitiesOptions<S, C, R> | Promise<EntitiesOptions<S, C, R>>
}

/**
 * Provides entities to the whole application. Import it once for each type. A shutdown hands them over to the other processes.
 * The last process calls `save` before the `onApplicationShutdown` of any provider, so close the database in that hook.
 *
 * @example imports: [GossipModule.forRoot(options), EntitiesModule.forRoot('counter', { initial: 0, reduce })]
 */
@Module({})
export class EntitiesModule {
  /** The parameters are those of `createEntities`. */
  static forRoot<S, C, R = void>(type: string, options: EntitiesOptions<S, C, R>): DynamicModule {
    return EntitiesModule.forRootAsync(type, { useFactory: () => options })
  }

  static forRootAsync<S, C, R = void>(
    type: string,
    { imports = [], inject = [], useFactory }: EntitiesModuleAsyncOptions<S, C, R>,
  ): DynamicModule {
    const provider: FactoryProvider = {
      provide: entitiesToken(type),
      inject: [GossipService, GossipHooks, ...inject],
      useFactory: async (gossip: GossipService, hooks: GossipHooks, ...dependencies: never[]) => {
        const options = await useFactory(...dependencies)
        const entities = createEntities(gossip, type, options)
        if (options.save !== undefined) hooks.savedEntities.push(entities)
        return entities
      },
    }
    return { module: EntitiesModule, global: true, imports, providers: [provider], exports: [provider.provide] }
  }
}
