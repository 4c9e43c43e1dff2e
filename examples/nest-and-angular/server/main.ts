import { NestFactory } from '@nestjs/core'
import type { NestExpressApplication } from '@nestjs/platform-express'
import { gossipTransport } from 'grapevine-rx/nestjs/microservices'
import { GossipIoAdapter } from 'grapevine-rx/nestjs/socket.io'
import { join } from 'node:path'
import { AppModule } from './app.module.js'

const app = await NestFactory.create<NestExpressApplication>(AppModule, { logger: ['warn', 'error'] })
app.useStaticAssets(join(import.meta.dirname, '../page/browser'))
app.useWebSocketAdapter(new GossipIoAdapter(app))
app.connectMicroservice(gossipTransport())
app.enableShutdownHooks()
app.getHttpServer().keepAliveTimeout = 65_000 // must exceed your load balancer's idle timeout
await app.startAllMicroservices()
await app.listen(process.env.PORT ?? 3000, process.env.LISTEN_HOST ?? '127.0.0.1')
console.log(`${process.env.NODE_NAME} (process ${process.pid}) serves ${await app.getUrl()}`)
