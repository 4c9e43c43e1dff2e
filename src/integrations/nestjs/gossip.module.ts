import { type DynamicModule, type FactoryProvider, Module, type ModuleMetadata, type Type } from '@nestjs/common'
import { DiscoveryModule } from '@nestjs/core'
import { createGossip, type GossipEnvironment, type GossipOptions, type Schema } from '../../index.js'
import { GossipHandlers } from './handlers.js'
import { GossipHealthIndicator } from './gossip.health.js'
import { GossipLifecycle } from './gossip.lifecycle.js'
import { GossipService } from './gossip.service.js'

/** The options of `createGossip`, and the parts of its environment that are replaced. */
export type GossipModuleOptions<S extends Schema = Schema> = GossipOptions<S> & {
  /** For example `{ transport: udpTransport() }`. */
  readonly environment?: Partial<GossipEnvironment>
}

/** Options that depend on other providers, a configuration service for example. */
export interface GossipModuleAsyncOptions<S extends Schema = Schema> extends Pick<ModuleMetadata, 'imports'> {
  readonly inject?: FactoryProvider['inject']
  // eslint-disable-next-line @typescript-eslint/no-explicit-any -- Nest injects these, and the factory declares their types
  readonly useFactory: (...dependencies: any[]) => GossipModuleOptions<S> | Promise<GossipModuleOptions<S>>
}

/**
 * One node of a gossip cluster for the whole application. `GossipService` can be injected everywhere, `@OnUpdate` and
 * `@OnMembership` methods are called, diagnostics go to Nest's logger, and the node leaves the cluster on shutdown
 * (`app.enableShutdownHooks()`).
 *
 * @example
 * \@Module({ imports: [GossipModule.forRoot({ cluster: 'orders', seeds: ['gossip:9000'], port: 9000 })] })
 * export class AppModule {}
 */
@Module({})
export class GossipModule {
  static forRoot<S extends Schema>(options: GossipModuleOptions<S>): DynamicModule {
    return GossipModule.forRootAsync({ useFactory: () => options })
  }

  static forRootAsync<S extends Schema>({
    imports = [],
    inject = [],
    useFactory,
  }: GossipModuleAsyncOptions<S>): DynamicModule {
    const createNode = async (...dependencies: unknown[]) => {
      const { environment, ...options } = await useFactory(...dependencies)
      return createGossip(options as GossipOptions<S>, environment)
    }
    return moduleWithNode(GossipModule, { inject, useFactory: createNode }, imports)
  }
}

/** The providers around a node, whichever factory creates it. */
const moduleWithNode = (
  module: Type,
  node: Omit<FactoryProvider, 'provide'>,
  imports: ModuleMetadata['imports'] = [],
): DynamicModule => ({
  module,
  global: true,
  imports: [DiscoveryModule, ...imports],
  providers: [{ provide: GossipService, ...node }, GossipHandlers, GossipLifecycle, GossipHealthIndicator],
  exports: [GossipService, GossipHealthIndicator],
})

/**
 * Takes the place of `GossipModule` in tests. The node belongs to a `SimulatedCluster`: it opens no port, and its time moves only when
 * the test says so.
 *
 * @example Test.createTestingModule({ imports: [GossipTestingModule.forRoot(cluster)], providers: [LoadService] })
 */
@Module({})
export class GossipTestingModule {
  /** @param cluster A `SimulatedCluster` of `grapevine-rx/testing`. The module starts the node `name` in it. */
  static forRoot(cluster: { start(name: string): object }, name = 'app'): DynamicModule {
    return moduleWithNode(GossipTestingModule, { useFactory: () => cluster.start(name) })
  }
}
