import { Logger } from '@nestjs/common'
import { type OnGatewayConnection, WebSocketGateway, WebSocketServer } from '@nestjs/websockets'
import { GossipService, PresenceService } from 'grapevine-rx/nestjs'
import type { Server, Socket } from 'socket.io'
import { type ChatMessage, rooms } from '../contract.js'
import { userOf } from './user.js'

/** `connectionStateRecovery` lets a client catch up on missed messages after reconnecting to another server. */
@WebSocketGateway({ connectionStateRecovery: {} })
export class ChatGateway implements OnGatewayConnection {
  @WebSocketServer() private readonly server!: Server

  constructor(
    private readonly gossip: GossipService,
    private readonly presence: PresenceService,
  ) {}

  async handleConnection(socket: Socket) {
    const { token, room } = socket.handshake.auth
    const user = userOf(token)
    if (user === undefined || !rooms.includes(room)) return void socket.disconnect()

    // Nest doesn't catch errors from this hook, and `track` throws if the node has reached its limits.
    try {
      const online = this.presence.track(room, user, {})
      socket.on('disconnect', () => online.unsubscribe())
      await socket.join(room)
      socket.emit('welcome', this.gossip.name) // recovery only works once a client has received an event
    } catch (error) {
      Logger.warn(error, ChatGateway.name)
      socket.disconnect()
    }
  }

  /** Sends a message to everyone in the room, whichever web process they're connected to. */
  publish(room: string, message: ChatMessage) {
    this.server.to(room).emit('message', message)
  }
}
