import { Controller, Get, Res } from '@nestjs/common'
import { clusterFeed, type HttpResponse, sendEvents } from 'grapevine-rx'
import { GossipService } from 'grapevine-rx/nestjs'

@Controller('feed')
export class FeedController {
  constructor(private readonly gossip: GossipService) {}

  @Get()
  feed(@Res() response: HttpResponse) {
    // List every key family that the page reads. Any other family looks empty there.
    sendEvents(response, clusterFeed(this.gossip, { families: ['lease:*'] }))
  }
}
