import { type DynamicModule, Module } from '@nestjs/common'
import { moduleWithNode } from './gossip.module.js'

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
