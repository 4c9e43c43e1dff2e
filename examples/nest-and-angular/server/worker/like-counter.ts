import { Injectable } from '@nestjs/common'
import { GossipService, InjectSharedMap, MessagesService } from 'grapevine-rx/nestjs'
import type { SharedMap } from 'grapevine-rx/shared-map'
import type { Likes } from '../contract.js'

/**
 * Counts likes under this worker's name; the page adds up all the workers' counts. One key per room could lose likes,
 * because shared maps are last-writer-wins and a room can briefly have two owners. Keys outlive their workers, so a
 * replacement with the same name picks up where the last one left off.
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
    await this.likes.ready() // writing before this would overwrite the stored counts
    const worker = this.gossip.name
    const counts = this.likes.get(worker)
    const count = (counts?.[room] ?? 0) + 1
    this.likes.set(worker, { ...counts, [room]: count })
    await this.likes.replicated({ peers: 0 }) // wait for the store, so the like survives a full restart
    return { worker, count }
  }
}
