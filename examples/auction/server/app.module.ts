import { Module } from '@nestjs/common'
import { EntitiesModule, entitiesToken, GossipModule } from 'grapevine-rx/nestjs'
import { auctionRules } from './auction.js'
import { AuctionController } from './auction.controller.js'
import { type Inboxes, inboxRules } from './inbox.js'
import { store } from './store.js'

const { NODE_NAME, GOSSIP_PORT, GOSSIP_SEEDS } = process.env

@Module({
  imports: [
    GossipModule.forRoot({ cluster: 'auction', name: NODE_NAME, port: GOSSIP_PORT, seeds: GOSSIP_SEEDS }),
    EntitiesModule.forRoot('inbox', { ...inboxRules, store }),
    EntitiesModule.forRootAsync('auction', {
      inject: [entitiesToken('inbox')],
      useFactory: (inboxes: Inboxes) => ({
        ...auctionRules,
        store,
        showStates: true,
        onEvent: {
          sold: ({ item, price, winner }, { key }) =>
            inboxes.dispatch(winner, 'add', { key, text: `You have won “${item}” for ${price}.` }),
        },
      }),
    }),
  ],
  controllers: [AuctionController],
})
export class AppModule {}
