// The NestJS app that hosts the README's controller.
import 'reflect-metadata'
import { Controller, Get, Inject, Module, Res, type Type } from '@nestjs/common'
import { NestFactory } from '@nestjs/core'
import { ExpressAdapter } from '@nestjs/platform-express'
import { FastifyAdapter } from '@nestjs/platform-fastify'
import { type HttpResponse, sendEvents } from 'grapevine-rx'
import { GossipModule, GossipService } from 'grapevine-rx/nestjs'
import type { Server } from 'node:http'

const [platform, port, seeds] = process.argv.slice(2) as [string, string, string]
const feeds = { open: 0, total: 0 }

@Controller()
class TestController {
  constructor(@Inject(GossipService) private readonly gossip: GossipService) {}

  @Get('failures')
  failures(@Res() response: HttpResponse): void {
    sendEvents(response, this.gossip.failures$)
  }

  @Get('feeds')
  feeds(): typeof feeds {
    return feeds
  }
}

export const serve = async (controller: Type): Promise<void> => {
  @Module({ imports: [GossipModule.forRoot({ cluster: 'nginx', seeds })], controllers: [controller, TestController] })
  class AppModule {}

  const app = await NestFactory.create(AppModule, platform === 'Express' ? new ExpressAdapter() : new FastifyAdapter())
  app.enableCors({ origin: 'https://app.example' })
  app.enableShutdownHooks([], { useProcessExit: true })
  const server: Server = app.getHttpServer()
  server.on('request', ({ url }, response) => {
    if (url !== '/feed') return
    feeds.total += 1
    feeds.open += 1
    response.on('close', () => {
      feeds.open -= 1
    })
  })
  await app.listen(port, '127.0.0.1')
  console.log('listening')
}
