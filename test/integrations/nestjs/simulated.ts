// The ways to test an application with a simulated cluster. Prints the events and the health of the node, and a response.
import 'reflect-metadata'
import { Injectable } from '@nestjs/common'
import { Test, type TestingModuleBuilder } from '@nestjs/testing'
import type { MembershipEvent } from 'grapevine-rx'
import { createMessages } from 'grapevine-rx/messages'
import {
  GossipHealthIndicator,
  GossipModule,
  GossipService,
  GossipTestingModule,
  MessagesService,
  OnMembership,
} from 'grapevine-rx/nestjs'
import { SimulatedCluster } from 'grapevine-rx/testing'
import * as t from 'io-ts'
import { firstValueFrom, interval } from 'rxjs'

@Injectable()
class Journal {
  @OnMembership()
  onMembership({ peer, kind }: MembershipEvent): void {
    console.log(peer, kind)
  }

  @OnMembership('joined')
  throwUnprintable(): void {
    throw Object.create(null)
  }
}

// A second token for the same instance must not call its handlers twice.
const providers = [Journal, { provide: 'alias', useExisting: Journal }]

// A canary writes a new key twice a second.
const deploy = new SimulatedCluster({ options: { schema: { load: t.number } } })
const log = (line: string): void => {
  if (line.startsWith('unknown-key')) console.log('the log has unknown-key')
}
const old = await Test.createTestingModule({
  imports: [GossipTestingModule.forRoot(deploy, 'old', { autoAdvance: false })],
})
  .setLogger({ log, warn: log, error: log })
  .compile()
await old.init()
const canary = deploy.start('canary', { options: { schema: { queue: t.number } } })
interval(500, deploy.scheduler).subscribe(canary.sink('queue'))
deploy.advanceBy(10_000)
await old.close()

const play = async (build: (cluster: SimulatedCluster) => TestingModuleBuilder): Promise<void> => {
  const cluster = new SimulatedCluster()
  cluster.start('other')
  const module = await build(cluster).compile()
  const printHealth = (): void => {
    const { node, status } = module.get(GossipHealthIndicator).isHealthy().gossip
    console.log(node, 'is', status)
  }
  await module.init()
  printHealth()
  cluster.advanceBy(5000)
  printHealth()
  cluster.crash('other')
  cluster.advanceBy(30_000)
  await module.close()
  printHealth()
}

await play((cluster) =>
  Test.createTestingModule({
    imports: [GossipTestingModule.forRoot(cluster, 'app', { autoAdvance: false })],
    providers,
  }),
)
await play((cluster) =>
  Test.createTestingModule({ imports: [GossipModule.forRoot({ cluster: 'real' })], providers })
    .overrideProvider(GossipService)
    .useValue(cluster.start('app')),
)

// By default time runs, so a request can be awaited. It stops with the module, or this process would not end.
const cluster = new SimulatedCluster()
const other = cluster.start('other')
createMessages(other).answer('price', () => 42)
const module = await Test.createTestingModule({ imports: [GossipTestingModule.forRoot(cluster)] }).compile()
await module.init()
const messages = module.get<MessagesService>(MessagesService)
console.log('the price is', await firstValueFrom(messages.requestAny('price')))
messages.broadcast('news', 'unconfirmed') // the leave has to wait for a timer now
await module.close()
console.log('the peer sees', (await cluster.settle(other.membership$)).kind)
