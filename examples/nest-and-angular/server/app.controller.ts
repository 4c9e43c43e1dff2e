import { Controller, Get, Post, Sse } from '@nestjs/common'
import { HealthCheck, HealthCheckService } from '@nestjs/terminus'
import { clusterFeed, type MembershipEvent, type Update } from 'grapevine-rx'
import { GossipHealthIndicator, GossipService, OnMembership, OnUpdate } from 'grapevine-rx/nestjs'
import { map } from 'rxjs'
import type { Values } from './values.js'

@Controller()
export class AppController {
  constructor(
    private readonly gossip: GossipService<Values>,
    private readonly health: HealthCheckService,
    private readonly gossipHealth: GossipHealthIndicator,
  ) {}

  @Post('orders')
  order() {
    this.gossip.set('orders', (this.gossip.get('orders') ?? 0) + 1)
  }

  @Sse('cluster')
  cluster() {
    return clusterFeed(this.gossip, { keys: ['orders'] }).pipe(map((data) => ({ data })))
  }

  @Get('ready')
  @HealthCheck()
  ready() {
    return this.health.check([() => this.gossipHealth.isHealthy()])
  }

  @OnUpdate('orders')
  onOrders({ peer, value }: Update<Values>) {
    console.log(`${this.gossip.name}: ${peer} took order ${value}`)
  }

  @OnMembership('failed', 'left')
  onGone({ peer, kind }: MembershipEvent) {
    console.log(`${this.gossip.name}: ${peer} ${kind}`)
  }
}
