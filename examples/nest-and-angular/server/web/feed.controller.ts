import { Controller, Get, Req, Res } from '@nestjs/common'
import { clusterFeed, type HttpResponse, sendEvents } from 'grapevine-rx'
import { GossipService, InjectSharedMap, PresenceService } from 'grapevine-rx/nestjs'
import type { SharedMap } from 'grapevine-rx/shared-map'
import { type Flags, type Likes, rooms, type Statistics } from '../contract.js'
import { User } from './user.js'

@Controller()
export class FeedController {
  constructor(
    private readonly gossip: GossipService,
    private readonly presence: PresenceService,
    @InjectSharedMap('flags') private readonly flags: SharedMap<Flags>,
    @InjectSharedMap('likes') private readonly likes: SharedMap<Likes>,
    @InjectSharedMap('statistics') private readonly statistics: SharedMap<Statistics>,
  ) {}

  /** Streams the data that browsers are allowed to see. The page reads it as signals. */
  @Get('feed')
  feed(@User() _user: string, @Req() { url }: { url: string }, @Res() response: HttpResponse) {
    const feed$ = clusterFeed(this.gossip, {
      maps: {
        flags: { from: this.flags, keys: 'all' },
        likes: { from: this.likes, keys: 'all' },
        statistics: { from: this.statistics, keys: 'all' },
      },
      presence: { from: this.presence, url, allow: (room) => rooms.includes(room), select: 'all' },
    })
    sendEvents(response, feed$)
  }
}
