// A NestJS application that never becomes ready, with a timer that would keep the process alive. Its arguments are a
// scenario name followed by seeds.
import { setTimeout as delay } from 'node:timers/promises'
import { NestFactory } from '@nestjs/core'
import { GossipModule, GossipService } from '../../../src/integrations/nestjs/index.js'

const [scenario, ...seeds] = process.argv.slice(2)
const endless = new Promise(() => undefined)

class AppModule {
  async onModuleDestroy(): Promise<void> {
    if (scenario === 'endless hook') await endless
  }

  async onApplicationShutdown(): Promise<void> {
    await delay(10)
    console.log('cleaned up')
  }
}

setInterval(() => undefined, 1000)
const app = await NestFactory.create({ module: AppModule, imports: [GossipModule.forRoot({ cluster: 'test', seeds })] })
app.enableShutdownHooks([], { useProcessExit: true })
await app.init() // the node doesn't become ready until `listen` is called
if (scenario === 'endless work') app.get(GossipService).delayLeave('export', endless)
await app.get(GossipService).joined()
console.log(`process ${process.pid} has joined`)
await app.get(GossipService).ready()
