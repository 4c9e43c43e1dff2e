import { Logger } from '@nestjs/common'
import { NestFactory } from '@nestjs/core'
import type { NestExpressApplication } from '@nestjs/platform-express'
import { join } from 'node:path'
import { EntitiesExceptionFilter } from 'grapevine-rx/nestjs'
import { AppModule } from './app.module.js'
import { ZodErrorFilter } from './errors.filter.js'

Logger.overrideLogger(['warn', 'error'])
const app = await NestFactory.create<NestExpressApplication>(AppModule)
app.useStaticAssets(join(import.meta.dirname, '../page'))
app.useGlobalFilters(new EntitiesExceptionFilter(app.getHttpAdapter()), new ZodErrorFilter(app.getHttpAdapter()))
app.enableShutdownHooks()
await app.listen(process.env.PORT ?? 3000, '127.0.0.1')
console.log(`${process.env.NODE_NAME} (process ${process.pid}) serves ${await app.getUrl()}`)
