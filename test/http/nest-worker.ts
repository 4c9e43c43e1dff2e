// A NestJS application that never becomes ready, and has a timer that would keep it alive.
import { setTimeout as delay } from 'node:timers/promises'
import { NestFactory } from '@nestjs/core'
import { GossipModule, GossipService } from '../../src/integrations/nestjs/index.js'

class AppModule {
  async onApplicationShutdown(): Promise<void> {
    await delay(10)
    console.log('cleaned up')
  }
}

setInterval(() => undefined, 1000)
const app = await NestFactory.create({ module: AppModule, imports: [GossipModule.forRoot({ cluster: 'test' })] })
app.enableShutdownHooks([], { useProcessExit: true })
await app.init() // the node waits for `listen`
console.log(`process ${process.pid} has joined`)
await app.get(GossipService).ready()
