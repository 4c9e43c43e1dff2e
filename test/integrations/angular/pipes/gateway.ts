// A NestJS app that serves a feed and records its node. It runs the shared RxJS pipelines twice: on GossipService and
// on the Angular test double.
import 'reflect-metadata'
import '@angular/compiler'
import { ErrorHandler, Injector, NgZone, runInInjectionContext, ɵNoopNgZone } from '@angular/core'
import { Controller, Get, Inject, Injectable, Module, Post, Query, Res } from '@nestjs/common'
import { NestFactory } from '@nestjs/core'
import { clusterFeed, type HttpResponse, record, sendEvents } from 'grapevine-rx'
import { injectCluster, provideGossip } from 'grapevine-rx/angular'
import { GossipModule, GossipService } from 'grapevine-rx/nestjs'
import { results$, schema, type Values } from './pipes.js'

const seen = { service: [] as string[], double: [] as string[], recording: [] as string[] }

@Injectable()
class PipesService {
  constructor(@Inject(GossipService) gossip: GossipService<Values>) {
    results$(gossip).subscribe((result) => seen.service.push(result))
    record(gossip, { keys: 'all' }).subscribe((line) => seen.recording.push(line))
  }
}

@Controller()
class GatewayController {
  constructor(@Inject(GossipService) private readonly gossip: GossipService<Values>) {}

  @Get()
  page(): string {
    return '<app-root></app-root>'
  }

  @Get('feed')
  feed(@Res() response: HttpResponse): void {
    const feed$ = clusterFeed(this.gossip, { families: ['lease:*', 'open:*'] })
    const platform = [ErrorHandler, { provide: NgZone, useClass: ɵNoopNgZone }]
    const injector = Injector.create({ providers: [platform, [provideGossip({ feed$, schema })]] })
    const double = runInInjectionContext(injector, () => injectCluster(schema))
    results$(double).subscribe((result) => seen.double.push(result))
    sendEvents(response, feed$)
  }

  @Post('open')
  open(@Query('ttlMs') ttlMs: string): void {
    this.gossip.set('open:mail', true, { ttlMs: Number(ttlMs) })
  }

  @Get('seen')
  seen(): typeof seen {
    return seen
  }
}

@Module({
  imports: [GossipModule.forRoot({ cluster: 'pipes', name: 'gateway', seeds: process.argv.slice(2), schema })],
  controllers: [GatewayController],
  providers: [PipesService],
})
class AppModule {}

// eslint-disable-next-line @typescript-eslint/no-unsafe-class-instance-assignment -- Nest declares its options as a class
const app = await NestFactory.create(AppModule, { logger: ['error'] })
await app.listen(0, '127.0.0.1')
process.send?.(await app.getUrl())
