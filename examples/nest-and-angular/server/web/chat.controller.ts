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

  /**
   * Clients send messages over HTTP because a server that's shutting down finishes its requests, but drops in-flight
   * socket events.
   */
  @Post('rooms/:room/messages')
  async say(@User() user: string, @Param('room') room: string, @Body('text') draft: unknown) {
    if (!rooms.includes(room) || typeof draft !== 'string') throw new BadRequestException()
    const text = await firstValueFrom(this.workers.send<string>('review', draft))
    this.chat.publish(room, { user, text })
  }

  /** In a real application, restrict this to administrators. */
  @Put('flags/:name')
  async setFlag(@User() _user: string, @Param('name') name: string, @Body('on', ParseBoolPipe) on: boolean) {
    this.flags.set(name, on)
    await this.flags.replicated({ peers: 1 }) // wait for a peer's copy, in case this process crashes
  }
}
