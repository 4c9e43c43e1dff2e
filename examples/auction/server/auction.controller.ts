import { Body, Controller, Get, Inject, Param, Post, Query, Res } from '@nestjs/common'
import { type HttpResponse, sendEvents } from 'grapevine-rx'
import { InjectEntities, PresenceService } from 'grapevine-rx/nestjs'
import { randomUUID } from 'node:crypto'
import { combineLatest, map, using } from 'rxjs'
import { z } from 'zod'
import { auctionRules, type Auctions } from './auction.js'
import type { Inboxes } from './inbox.js'

/** Take the user from your login instead. */
const User = z.string().trim().min(1).max(30)
const Offer = z.object({
  item: z.string().trim().min(1).max(60),
  roundMs: z.int().min(100).max(600_000).default(10_000),
})
const Bid = z.object({ user: User, price: z.int().positive() })

/** Each process serves each auction, so a load balancer may send a request to any of them. */
@Controller()
export class AuctionController {
  constructor(
    @InjectEntities('auction') private readonly auctions: Auctions,
    @InjectEntities('inbox') private readonly inboxes: Inboxes,
    @Inject(PresenceService) private readonly presence: PresenceService,
  ) {}

  @Post('auctions')
  async open(@Body() body: unknown) {
    const id = randomUUID()
    await this.auctions.dispatch(id, 'open', Offer.parse(body))
    return { id }
  }

  @Post('auctions/:id/bids')
  async bid(@Param('id') id: string, @Body() body: unknown) {
    await this.auctions.dispatch(id, 'bid', Bid.parse(body))
  }

  /** A finished auction deletes itself, so all that exist are open. */
  @Get('auctions')
  async list() {
    const ids: string[] = []
    for await (const id of this.auctions.ids()) ids.push(id)
    const auctions = await Promise.all(ids.map((id) => this.auctions.read(id)))
    return auctions.flatMap((auction, i) => (auction === undefined ? [] : { id: ids[i], ...auction }))
  }

  /** The auction and its viewers. The user is one of them for as long as the stream is open. */
  @Get('auctions/:id')
  watch(@Param('id') id: string, @Query('user') user: unknown, @Res() response: HttpResponse) {
    const name = User.parse(user)
    const view$ = combineLatest([this.auctions.state$(id), this.presence.list$(id)]).pipe(
      map(([auction = auctionRules.initial, viewers]) => ({
        ...auction,
        viewers: [...viewers].map((viewer) => viewer.id),
      })),
    )
    const tracked$ = using(
      () => this.presence.track(id, name, {}),
      () => view$,
    )
    sendEvents(response, tracked$)
  }

  @Get('inbox')
  inbox(@Query('user') user: unknown, @Res() response: HttpResponse) {
    sendEvents(response, this.inboxes.state$(User.parse(user)).pipe(map((messages = []) => ({ messages }))))
  }
}
