// Options and transports as an application passes them to our modules and adapters.
import { gate, moduleOf, quiet } from './support.js'
import { Controller } from '@nestjs/common'
import { NestFactory } from '@nestjs/core'
import { EventPattern, MessagePattern } from '@nestjs/microservices'
import { SubscribeMessage, WebSocketGateway } from '@nestjs/websockets'
import { GossipModule, GossipService, GossipTestingModule } from 'grapevine-rx/nestjs'
import { gossipTransport } from 'grapevine-rx/nestjs/microservices'
import { GossipIoAdapter } from 'grapevine-rx/nestjs/socket.io'
import { SimulatedCluster } from 'grapevine-rx/testing'
import * as t from 'io-ts'
import { io } from 'socket.io-client'
import { until } from '../../../support/polling.js'

/** Returns the reply of a gateway handler that is still running when the application begins to close. */
export const gracefulGateway = async () => {
  const entered = gate()
  @WebSocketGateway()
  class Notes {
    @SubscribeMessage('save')
    async save(): Promise<string> {
      entered.open()
      await closing.passed
      return 'saved'
    }
  }
  const closing = gate()
  class Adapter extends GossipIoAdapter {
    override close(...parameters: Parameters<GossipIoAdapter['close']>): Promise<void> {
      setImmediate(closing.open)
      return super.close(...parameters)
    }
  }
  const module = moduleOf({ imports: [GossipModule.forRoot({ cluster: 'notes' })], providers: [Notes] })
  const app = await NestFactory.create(module, quiet)
  try {
    app.useWebSocketAdapter(new Adapter(app, { routeByRoom: true, gracefulShutdown: true }))
    await app.listen(0, '127.0.0.1')
    const client = io(await app.getUrl(), { transports: ['websocket'], reconnection: false })
    const reply = client.emitWithAck('save').catch(String)
    await entered.passed
    await app.close()
    return (await reply) as unknown
  } catch (cause) {
    await app.close()
    return String(cause)
  }
}

/** Passes production options to the testing module, and returns what a simulated peer sees. */
export const testingNodeOptions = async () => {
  const cluster = new SimulatedCluster()
  const peer = cluster.start('peer')
  const deployment = { cluster: 'orders', name: 'pod-1', host: '0.0.0.0', port: 7820, seeds: ['gossip:7820'] }
  const start = (options: object) =>
    NestFactory.createApplicationContext(GossipTestingModule.forRoot(cluster, 'app', options), quiet)
  const typo = await start({ rols: ['worker'] }).then((app) => app.close(), String)
  const app = await start({ ...deployment, roles: ['worker'], zone: 'east', schema: { load: t.number } })
  await until(() => peer.peers.get('app:7000')?.isReady === true)
  const { roles, zone } = peer.peers.get('app:7000')!
  const write = await Promise.try(() => app.get<GossipService>(GossipService).set('load', 'high')).catch(String)
  await app.close()
  return { roles, zone, write, typo }
}

export const secondTransport = async (kind: 'calls' | 'events') => {
  @Controller()
  class Prices {
    @(kind === 'calls' ? MessagePattern('price') : EventPattern('price'))
    price(): void {}
  }
  const node = GossipTestingModule.forRoot(new SimulatedCluster())
  const app = await NestFactory.create(moduleOf({ imports: [node], controllers: [Prices] }), quiet)
  app.connectMicroservice(gossipTransport())
  app.connectMicroservice(gossipTransport())
  const started = app.startAllMicroservices().then(() => app.init())
  const outcome = await started.then(() => 'started', String)
  await app.close()
  return outcome
}
