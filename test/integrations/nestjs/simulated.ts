// Exercises the different ways to test an application on a simulated cluster. Prints the node's events and health, and
// the response to a request.
import 'reflect-metadata'
import { Injectable } from '@nestjs/common'
import { Test, type TestingModuleBuilder } from '@nestjs/testing'
import { type MembershipEvent, watchContact } from 'grapevine-rx'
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

// Aliasing the provider must not make its handlers run twice.
const providers = [Journal, { provide: 'alias', useExisting: Journal }]

// A canary writes a key that the old schema doesn't know, twice a second. The warning should be logged only once.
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

// By default, simulated time advances automatically, so we can await a request. It must stop when the module closes, or
// this process would never exit.
const cluster = new SimulatedCluster()
const other = cluster.start('other')
createMessages(other).answer('price', () => 42)
const module = await Test.createTestingModule({ imports: [GossipTestingModule.forRoot(cluster)] }).compile()
await module.init()
const gossip = module.get<GossipService>(GossipService)
await gossip.ready()
gossip.set('room:1', 3)
const maintenance = gossip.standDown('maintenance')
const { node, status } = module.get(GossipHealthIndicator).isHealthy().gossip
console.log(
  node,
  'is',
  status,
  'with',
  gossip.values('room:1').size,
  gossip.family('room:*', { includeDraining: false }).size,
)
maintenance.unsubscribe()
const messages = module.get<MessagesService>(MessagesService)
console.log('the price is', await firstValueFrom(messages.requestAny('price')))
const contact = watchContact(module.get<GossipService<{ load: number }>>(GossipService))
cluster.advanceBy(5000)
console.log('in contact:', contact.isInContact)
messages.broadcast('news', 'unconfirmed') // an unconfirmed message makes leaving wait for a timer
await module.close()
console.log('the peer sees', (await cluster.settle(other.membership$)).kind)
