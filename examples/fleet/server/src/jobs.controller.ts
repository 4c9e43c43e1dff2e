import { randomUUID } from 'node:crypto'
import { Controller, Get, Post } from '@nestjs/common'
import { QueueService } from './queue.service.js'

@Controller('jobs')
export class JobsController {
  constructor(private readonly queue: QueueService) {}

  @Get()
  list() {
    return [...this.queue.open]
  }

  @Post()
  add() {
    const job = `job-${randomUUID().slice(0, 8)}`
    this.queue.add(job)
    return { job }
  }
}
