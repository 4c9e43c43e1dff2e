import type { Generation } from '../../../../src/gossip/core/state/generation.js'
import type { PeerName } from '../../../../src/gossip/core/state/messages/message.js'
import { type Checker, only } from './step.js'

/** Whether this generation of the node is running, as far as the node on the host `observer` can tell. */
export type Runs = (name: PeerName, generation: Generation, observer: string) => boolean

/** No live node is declared failed. This holds after the last fault, and during a throttle with which the node keeps up. */
export const noFalseFailures =
  (runs: Runs): Checker =>
  ({ node, effects }) => {
    for (const { event } of only(effects, 'membership')) {
      if (event.kind !== 'failed' || !runs(event.peer, event.generation, node.own.address.host)) continue
      return `${node.own.name}: ${event.peer} runs, and is called failed: ${JSON.stringify(event)}`
    }
    return undefined
  }
