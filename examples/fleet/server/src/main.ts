import { NestFactory } from '@nestjs/core'
import { AppModule } from './app.module.js'
import { options } from './options.js'

async function bootstrap() {
  const app = await NestFactory.create(AppModule, { logger: ['warn', 'error'] })
  app.enableShutdownHooks([], { useProcessExit: true }) // without this, every deploy looks like a crash
  await app.listen(process.env.PORT ?? 3000, options.host)
  console.log(`gateway listening on ${await app.getUrl()}`)
}

void bootstrap()
