import { Module } from '@nestjs/common'
import { TerminusModule } from '@nestjs/terminus'
import { GossipModule } from 'grapevine-rx/nestjs'
import { AppController } from './app.controller.js'

const { NODE_NAME, LISTEN_HOST, GOSSIP_PORT = '9000', GOSSIP_SEEDS, GOSSIP_KEY } = process.env

@Module({
  imports: [
    TerminusModule,
    GossipModule.forRoot({
      cluster: 'orders',
      name: NODE_NAME,
      host: LISTEN_HOST,
      port: Number(GOSSIP_PORT),
      seeds: GOSSIP_SEEDS?.split(','),
      encryptionKeys: GOSSIP_KEY ? [GOSSIP_KEY] : undefined,
    }),
  ],
  controllers: [AppController],
})
export class AppModule {}
