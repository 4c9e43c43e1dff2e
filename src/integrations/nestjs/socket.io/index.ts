/**
 * A WebSocket adapter with which the gateways of all processes act as one: `grapevine-rx/nestjs/socket.io`.
 *
 * @see docs/nestjs.md
 * @module
 */
import type { INestApplicationContext } from '@nestjs/common'
import { IoAdapter } from '@nestjs/platform-socket.io'
import { createAdapter } from '../../socket.io/index.js'
import { GossipService, MessagesService } from '../services.js'

type CreateServer = IoAdapter['createIOServer']

/**
 * Nest's `IoAdapter` with the adapter of `grapevine-rx/socket.io`: rooms and broadcasts span all processes.
 *
 * @example app.useWebSocketAdapter(new GossipIoAdapter(app))
 */
export class GossipIoAdapter extends IoAdapter {
  /** @param app An application that imports `GossipModule`. */
  constructor(private readonly app: INestApplicationContext) {
    super(app)
  }

  /** Nest calls this for each port and path of the gateways. */
  override createIOServer(...[port, options]: Parameters<CreateServer>): ReturnType<CreateServer> {
    const adapter = createAdapter(
      this.app.get<GossipService>(GossipService),
      this.app.get<MessagesService>(MessagesService),
    )
    return super.createIOServer(port, { ...options, adapter } as NonNullable<typeof options>)
  }
}
