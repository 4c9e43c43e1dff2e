import { Module } from '@nestjs/common'
import { TerminusModule } from '@nestjs/terminus'
import { GossipModule, JobsModule, SharedMapModule } from 'grapevine-rx/nestjs'
import { z } from 'zod'
import { HealthController } from './health.controller.js'
import { store } from './store.js'
import { WebModule } from './web/web.module.js'
import { WorkerModule } from './worker/worker.module.js'

const { ROLE = 'web', NODE_NAME, LISTEN_HOST, GOSSIP_PORT = 7820, GOSSIP_SEEDS, GOSSIP_KEY } = process.env
if (LISTEN_HOST && !GOSSIP_SEEDS) throw new Error('on a network, set GOSSIP_SEEDS')

@Module({
  imports: [
    GossipModule.forRoot({
      cluster: 'chat',
      name: NODE_NAME,
      roles: [ROLE],
      host: LISTEN_HOST,
      port: GOSSIP_PORT,
      seeds: GOSSIP_SEEDS,
      encryptionKeys: GOSSIP_KEY ? [GOSSIP_KEY] : undefined,
      presence: { graceMs: 5000 }, // a user who reconnects to another server stays in the list
      shutdown: { delayMs: 2000 }, // longer than your load balancer needs to notice that /ready fails
    }),
    SharedMapModule.forRoot('flags', { schema: z.boolean() }), // in memory only, so it's lost if every process stops
    SharedMapModule.forRoot('statistics'),
    SharedMapModule.forRoot('likes', { store }),
    JobsModule.forRoot(), // web servers keep the run history while no worker is up
    TerminusModule.forRoot({ logger: false }),
    ROLE === 'worker' ? WorkerModule : WebModule,
  ],
  controllers: [HealthController],
})
export class AppModule {}
