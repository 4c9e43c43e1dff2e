import { BadRequestException, Controller, Get, Param, Post, Res } from '@nestjs/common'
import { type HttpResponse, sendEvents } from 'grapevine-rx'
import type { Entities } from 'grapevine-rx/entities'
import { InjectEntities } from 'grapevine-rx/nestjs'
import { map } from 'rxjs'
import { rooms } from '../contract.js'
import { User } from './user.js'

export const likeCommands = { like: (count: number) => ({ state: count + 1, reply: count + 1 }) }

/** The likes of a room are an entity: one process counts them, and commits each to the store. */
@Controller('rooms/:room/likes')
export class LikesController {
  constructor(@InjectEntities('likes') private readonly likes: Entities<number, typeof likeCommands>) {}

  @Post()
  async like(@User() _user: string, @Param('room') room: string) {
    if (!rooms.includes(room)) throw new BadRequestException()
    return { count: await this.likes.dispatch(room, 'like') }
  }

  /** Anybody may see the count. */
  @Get()
  count(@Param('room') room: string, @Res() response: HttpResponse) {
    if (!rooms.includes(room)) throw new BadRequestException()
    sendEvents(response, this.likes.state$(room).pipe(map((count = 0) => ({ count }))))
  }
}
