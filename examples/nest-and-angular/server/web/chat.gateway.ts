import { Logger } from '@nestjs/common'
import { type OnGatewayConnection, WebSocketGateway, WebSocketServer } from '@nestjs/websockets'
import { GossipService, PresenceService } from 'grapevine-rx/nestjs'
import type { Server, Socket } from 'socket.io'
import { type ChatMessage, rooms } from '../contract.js'
import { userOf } from './user.js'

/** With `connectionStateRecovery`, a client whose server is replaced gets the missed messages from its next server. */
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

    // Nest catches no error of this hook, and `track` throws when clients have used up the limits of this node.
    try {
      const online = this.presence.track(room, user, {})
      socket.on('disconnect', () => online.unsubscribe())
      await socket.join(room)
      socket.emit('welcome', this.gossip.name) // Socket.IO can recover only a client that has received an event
    } catch (error) {
      Logger.warn(error, ChatGateway.name)
      socket.disconnect()
    }
  }

  /** Reaches the clients of all web processes. */
  publish(room: string, message: ChatMessage) {
    this.server.to(room).emit('message', message)
  }
}
