import { Module } from '@nestjs/common'
import { GossipClient } from 'grapevine-rx/nestjs/microservices'
import { ChatController } from './chat.controller.js'
import { ChatGateway } from './chat.gateway.js'
import { FeedController } from './feed.controller.js'
import { LikesController } from './likes.controller.js'

@Module({ controllers: [ChatController, FeedController, LikesController], providers: [ChatGateway, GossipClient] })
export class WebModule {}
