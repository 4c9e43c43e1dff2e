import { BadRequestException, Controller, Param, Post } from '@nestjs/common'
import { GossipService, MessagesService } from 'grapevine-rx/nestjs'
import { rooms } from '../contract.js'
import { User } from './user.js'

@Controller('rooms/:room/likes')
export class LikesController {
  constructor(
    private readonly gossip: GossipService,
    private readonly messages: MessagesService,
  ) {}

  /**
   * Forwards the like to the worker that owns the room. Doesn't retry, because the worker may already have counted it.
   */
  @Post()
  like(@User() _user: string, @Param('room') room: string) {
    if (!rooms.includes(room)) throw new BadRequestException()
    return this.messages.request(this.gossip.owner(room, { role: 'worker' }), 'like', room)
  }
}
