import { type Observable, skip } from 'rxjs'
import type { GossipNode } from '../core/node.js'
import { boundPorts } from '../network/transport/tcp/tcp-port.js'
import type { Driver } from './driver.js'
import type { GossipEnvironment } from './environment.js'
import { addressMoves$, isDiscovered, type Place } from './local-address.js'
import type { Config } from './options/config.js'
import { seedLists } from './seed-lookup.js'

interface Context extends GossipEnvironment, Place {
  readonly config: Config
  /** Emits when the node has joined, also to later subscribers. */
  readonly joined$: Observable<unknown>
}

/** Tells a running node when the addresses of its seeds change, and when its own does. */
export const followAddresses = (node: GossipNode, driver: Driver, context: Context): void => {
  const { config, bound, scheduler } = context
  const lists$ = seedLists({ ...context, hasJoined: () => node.hasJoined, report: driver.report })
  const known = config.seedSource === undefined ? 1 : 0 // the node was created with the fixed seeds
  driver.follow(lists$.pipe(skip(known)), (seeds) => driver.feed({ kind: 'seeds', seeds }))
  if (!isDiscovered(config, bound)) return
  const moves$ = addressMoves$(() => node.own.address, bound, driver, scheduler)
  driver.follow(moves$, (address) => {
    boundPorts.get(bound)?.resetConnections()
    driver.feed({ kind: 'moved', address })
  })
}
