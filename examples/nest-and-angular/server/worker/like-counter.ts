import { Injectable } from '@nestjs/common'
import { GossipService, InjectSharedMap, MessagesService } from 'grapevine-rx/nestjs'
import type { SharedMap } from 'grapevine-rx/shared-map'
import type { Likes } from '../contract.js'

/**
 * In a shared map, the last write of a key wins, and a room can have two owners for a moment. So each worker writes only the key with its
 * own name, and the page adds up all keys. A key outlives its worker, and the next worker with that name continues its counts.
 */
@Injectable()
export class LikeCounter {
  constructor(
    private readonly gossip: GossipService,
    messages: MessagesService,
    @InjectSharedMap('likes') private readonly likes: SharedMap<Likes>,
  ) {
    messages.answer('like', (room: string) => this.count(room))
  }

  private async count(room: string) {
    await this.likes.ready() // an earlier write would replace the stored counts
    const worker = this.gossip.name
    const counts = this.likes.get(worker)
    const count = (counts?.[room] ?? 0) + 1
    this.likes.set(worker, { ...counts, [room]: count })
    await this.likes.replicated({ peers: 0 }) // the store has the like, so it survives the end of all processes
    return { worker, count }
  }
}
