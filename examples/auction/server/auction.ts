// The rules of an auction. They are plain functions, so they know neither NestJS nor the database.
import { type Commands, type Entities, Refusal } from 'grapevine-rx/entities'

export interface Auction {
  readonly item: string
  readonly price: number
  readonly leader: string | null
  readonly bids: number
  /** 1 after each bid, then 2 for "going once" and 3 for "going twice". */
  readonly round: number
  readonly roundMs: number
  /** `null` while the auction does not exist. */
  readonly roundEndsAtMs: number | null
}

const lastRound = 3

const initial: Auction = { item: '', price: 0, leader: null, bids: 0, round: 1, roundMs: 0, roundEndsAtMs: null }

const commands = {
  open: (_, { item, roundMs }: { item: string; roundMs: number }, { nowMs }) => ({
    state: { ...initial, item, roundMs, roundEndsAtMs: nowMs + roundMs },
  }),

  bid: (auction, { user, price }: { user: string; price: number }, { nowMs }) => {
    if (auction.roundEndsAtMs === null) throw new Refusal('OVER', 'This auction is over.')
    if (price <= auction.price) throw new Refusal('TOO_LOW', `The price is ${auction.price} already.`)
    const bids = auction.bids + 1
    return { state: { ...auction, price, leader: user, bids, round: 1, roundEndsAtMs: nowMs + auction.roundMs } }
  },

  endRound: (auction, _: undefined, { nowMs }) => {
    const { item, price, leader, round, roundMs } = auction
    if (round < lastRound) return { state: { ...auction, round: round + 1, roundEndsAtMs: nowMs + roundMs } }
    return { delete: true, events: leader === null ? [] : [{ kind: 'sold' as const, item, price, winner: leader }] }
  },
} satisfies Commands<Auction>

export const auctionRules = { initial, commands, timers: { endRound: (auction: Auction) => auction.roundEndsAtMs } }

export type Auctions = Entities<Auction, typeof commands>
