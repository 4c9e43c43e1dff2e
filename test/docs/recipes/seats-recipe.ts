// The types of what the capacity recipe exports.
import type { Gossip } from 'grapevine-rx'

export interface Seats {
  admit(client: object): boolean
  release(client: object): void
}

export interface SeatsRecipe {
  readonly createSeats: (gossip: Gossip, url: string, capacity: number) => Seats
  readonly rankServers: (gossip: Gossip) => string[]
}
