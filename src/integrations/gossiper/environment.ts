import type { Unsubscribable } from 'rxjs'
import { type AnyValues, createGossip, type Gossip, type GossipOptions, type Transport } from '../../gossip/index.js'

/** Provides a `Gossiper`'s node, clock and timers, so simulations can replace them. */
export interface GossiperEnvironment {
  /** Called for each start, because a node can't be restarted. */
  readonly createNode: (options: GossipOptions, transport: Transport) => Gossip<AnyValues>
  /** The wall clock, in Unix ms. */
  readonly nowMs: () => number
  /** The timer does not keep the process alive. */
  readonly startTimer: (run: () => void, delayMs: number) => Unsubscribable
}

export const processEnvironment: GossiperEnvironment = {
  createNode: (options, transport) => createGossip(options, { transport }),
  nowMs: () => Date.now(),
  startTimer: (run, delayMs) => {
    const timer = setTimeout(run, delayMs).unref()
    return { unsubscribe: () => clearTimeout(timer) }
  },
}
