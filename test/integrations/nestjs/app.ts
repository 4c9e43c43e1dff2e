// A typical NestJS application. `nestjs.slow.test.ts` runs two instances of it as separate processes.
// Arguments: NAME SEED-PORT (0 for no seed)
import 'reflect-metadata'
import { Controller, Get, Inject, Injectable, Module, Param, Put, Res } from '@nestjs/common'
import { NestFactory } from '@nestjs/core'
import { HealthCheck, HealthCheckService, TerminusModule } from '@nestjs/terminus'
import { clusterFeed, type HttpResponse, type MembershipEvent, sendEvents, type Update } from 'grapevine-rx'
import { GossipHealthIndicator, GossipModule, GossipService, OnMembership, OnUpdate } from 'grapevine-rx/nestjs'
import * as t from 'io-ts'

const [name = 'app', seedPort = '0'] = process.argv.slice(2)
const schema = { load: t.number }
interface Values {
  readonly load: number
}

@Injectable()
class Recorder {
  readonly lines: string[] = []

  @OnUpdate('load')
  onLoad({ peer, value }: Update<Values>): void {
    this.lines.push(`${peer} load ${value}`)
    if (value === 13) throw new Error('13 is refused')
  }

  @OnMembership('joined', 'left')
  async onMembership({ kind, peer }: MembershipEvent): Promise<void> {
    this.lines.push(`${peer} ${kind}`)
  }
}

@Controller()
class AppController {
  constructor(
    @Inject(GossipService) private readonly gossip: GossipService<Values>,
    @Inject(Recorder) private readonly journal: Recorder,
    @Inject(HealthCheckService) private readonly health: HealthCheckService,
    @Inject(GossipHealthIndicator) private readonly cluster: GossipHealthIndicator,
  ) {}

  @Get('journal')
  lines(): readonly string[] {
    return this.journal.lines
  }

  @Put('load/:load')
  setLoad(@Param('load') load: string): void {
    this.gossip.set('load', Number(load))
  }

  @Get('cluster')
  feed(@Res() response: HttpResponse): void {
    sendEvents(response, clusterFeed(this.gossip, { keys: ['load'] }))
  }

  @Get('ready')
  @HealthCheck()
  ready(): unknown {
    return this.health.check([() => this.cluster.isHealthy('cluster')])
  }
}

@Module({
  imports: [
    TerminusModule,
    GossipModule.forRootAsync({
      useFactory: () => ({
        cluster: 'nest',
        name,
        schema,
        seeds: seedPort === '0' ? [] : [`127.0.0.1:${seedPort}`],
      }),
    }),
  ],
  controllers: [AppController],
  providers: [Recorder],
})
class AppModule {}

const app = await NestFactory.create(AppModule)
app.enableShutdownHooks()
await app.listen(0, '127.0.0.1')
const { port } = app.get<GossipService>(GossipService).address
console.log(`ready ${JSON.stringify({ url: await app.getUrl(), port })}`)
