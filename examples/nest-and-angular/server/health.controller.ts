import { Controller, Get } from '@nestjs/common'
import { HealthCheck, HealthCheckService } from '@nestjs/terminus'
import { GossipHealthIndicator } from 'grapevine-rx/nestjs'

@Controller()
export class HealthController {
  constructor(
    private readonly health: HealthCheckService,
    private readonly gossip: GossipHealthIndicator,
  ) {}

  @Get('ready')
  @HealthCheck()
  ready() {
    return this.health.check([() => this.gossip.isHealthy()])
  }
}
