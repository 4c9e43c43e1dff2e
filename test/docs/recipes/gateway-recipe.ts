// The types of what the gateway recipe's files export.
import type { Gossip } from 'grapevine-rx'
import type { SharedMap } from 'grapevine-rx/shared-map'
import type { Store } from 'grapevine-rx/storage'

export interface Gateway {
  call<T>(send: (url: string) => Promise<T>, attempts?: number): Promise<T>
  readonly flags: SharedMap
  isCutOff(): boolean
}

export interface GatewayRecipe {
  readonly advertise: (gossip: Gossip, checkHealth: () => Promise<object>) => void
  readonly createGateway: (gossip: Gossip, store: Store) => Gateway
  readonly fetchOrder: (gateway: Gateway, id: number) => Promise<{ status: number; body: string }>
}
