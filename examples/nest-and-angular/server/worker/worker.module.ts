import { Module } from '@nestjs/common'
import { Census } from './census.js'
import { LikeCounter } from './like-counter.js'
import { ReviewController } from './review.controller.js'

@Module({ controllers: [ReviewController], providers: [Census, LikeCounter] })
export class WorkerModule {}
