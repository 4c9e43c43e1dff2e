import { BadRequestException, Body, Controller, Param, ParseBoolPipe, Post, Put } from '@nestjs/common'
import { InjectSharedMap } from 'grapevine-rx/nestjs'
import { GossipClient } from 'grapevine-rx/nestjs/microservices'
import type { SharedMap } from 'grapevine-rx/shared-map'
import { firstValueFrom } from 'rxjs'
import { type Flags, rooms } from '../contract.js'
import { ChatGateway } from './chat.gateway.js'
import { User } from './user.js'

@Controller()
export class ChatController {
  constructor(
    private readonly chat: ChatGateway,
    private readonly workers: GossipClient,
    @InjectSharedMap('flags') private readonly flags: SharedMap<Flags>,
  ) {}

  /** Clients write over HTTP: a closing server finishes its requests, but would drop an event that is still on its way. */
  @Post('rooms/:room/messages')
  async say(@User() user: string, @Param('room') room: string, @Body('text') draft: unknown) {
    if (!rooms.includes(room) || typeof draft !== 'string') throw new BadRequestException()
    const text = await firstValueFrom(this.workers.send<string>('review', draft))
    this.chat.publish(room, { user, text })
  }

  /** In your application, only administrators may do this. */
  @Put('flags/:name')
  async setFlag(@User() _user: string, @Param('name') name: string, @Body('on', ParseBoolPipe) on: boolean) {
    this.flags.set(name, on)
    await this.flags.replicated({ peers: 1 }) // the flag now survives a crash of this process
  }
}
