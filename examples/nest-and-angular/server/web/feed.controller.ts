import { Controller, Req, Sse } from '@nestjs/common'
import { clusterFeed } from 'grapevine-rx'
import { GossipService, InjectSharedMap, PresenceService } from 'grapevine-rx/nestjs'
import type { SharedMap } from 'grapevine-rx/shared-map'
import { map } from 'rxjs'
import { type Flags, rooms, type Statistics } from '../contract.js'
import { User } from './user.js'

@Controller()
export class FeedController {
  constructor(
    private readonly gossip: GossipService,
    private readonly presence: PresenceService,
    @InjectSharedMap('flags') private readonly flags: SharedMap<Flags>,
    @InjectSharedMap('statistics') private readonly statistics: SharedMap<Statistics>,
  ) {}

  /** All that a browser may see. The page reads it as signals. */
  @Sse('feed')
  feed(@User() _user: string, @Req() { url }: { url: string }) {
    return clusterFeed(this.gossip, {
      maps: { flags: { from: this.flags, keys: 'all' }, statistics: { from: this.statistics, keys: 'all' } },
      presence: { from: this.presence, url, allow: (room) => rooms.includes(room), select: 'all' },
    }).pipe(map((data) => ({ data })))
  }
}
