import { NestFactory } from '@nestjs/core'
import type { NestExpressApplication } from '@nestjs/platform-express'
import { join } from 'node:path'
import { AppModule } from './app.module.js'

const app = await NestFactory.create<NestExpressApplication>(AppModule, {
  logger: ['warn', 'error'],
  forceCloseConnections: true, // otherwise a page that reconnects over its open connection blocks the shutdown
})
app.useStaticAssets(join(import.meta.dirname, '../page/browser'))
app.enableShutdownHooks() // the node leaves the cluster on SIGTERM
await app.listen(process.env.PORT ?? 3000, process.env.LISTEN_HOST ?? '127.0.0.1')
console.log(`${process.env.NODE_NAME} (process ${process.pid}) serves ${await app.getUrl()}`)
