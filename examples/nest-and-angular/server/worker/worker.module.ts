import { Module } from '@nestjs/common'
import { Census } from './census.js'
import { ReviewController } from './review.controller.js'

@Module({ controllers: [ReviewController], providers: [Census] })
export class WorkerModule {}
