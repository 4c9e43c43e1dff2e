// The NestJS application that hosts the controller from the browsers guide.
import 'reflect-metadata'
import { type CanActivate, type ExecutionContext, Logger, Module, type Type } from '@nestjs/common'
import { NestFactory } from '@nestjs/core'
import { ExpressAdapter } from '@nestjs/platform-express'
import { GossipModule, GossipService, PresenceService, SharedMapModule } from 'grapevine-rx/nestjs'
import { liveHeapBytes } from '../../../bench/lib/usage.js'
import { alarmsOf } from './alarms.js'

/** The server's reply to any message from the parent process. */
export interface ServerReport {
  readonly heapBytes: number
  readonly alarms: readonly string[]
}

/** Reads the user from a request header. */
export class AuthGuard implements CanActivate {
  canActivate(context: ExecutionContext): boolean {
    const request = context.switchToHttp().getRequest<{ headers: { user: string }; user: object }>()
    request.user = { id: request.headers.user, rooms: ['hall'] }
    return true
  }
}

export const serve = async (controller: Type): Promise<void> => {
  const gossip = GossipModule.forRoot({ cluster: 'pages', seeds: process.argv.slice(2), presence: { graceMs: 10_000 } })
  @Module({ imports: [gossip, SharedMapModule.forRoot('flags')], controllers: [controller] })
  class AppModule {}

  Logger.overrideLogger(['warn', 'error'])
  const app = await NestFactory.create(AppModule, new ExpressAdapter())
  app.enableShutdownHooks([], { useProcessExit: true })
  await app.init()
  const alarms = alarmsOf(app.get<GossipService>(GossipService))
  await app.get(PresenceService).ready()
  await app.listen(0, '127.0.0.1')
  process.on('message', () => process.send?.({ heapBytes: liveHeapBytes(), alarms } satisfies ServerReport))
  process.on('disconnect', () => process.exit(1))
  process.send?.(await app.getUrl())
}
