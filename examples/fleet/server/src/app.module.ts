import { Module } from '@nestjs/common'
import { GossipModule } from 'grapevine-rx/nestjs'
import { FeedController } from './feed.controller.js'
import { JobsController } from './jobs.controller.js'
import { options } from './options.js'
import { QueueService } from './queue.service.js'

@Module({
  imports: [GossipModule.forRoot(options)],
  controllers: [FeedController, JobsController],
  providers: [QueueService],
})
export class AppModule {}
