import { Module } from '@nestjs/common'
import { NestFactory } from '@nestjs/core'
import { reportStart } from './report-start.js'

@Module({})
class AppModule {}

const app = await NestFactory.create(AppModule, { logger: ['warn', 'error'] })
app.enableShutdownHooks([], { useProcessExit: true })
await app.listen(0, '127.0.0.1')
reportStart()
