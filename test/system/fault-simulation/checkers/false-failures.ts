import type { Generation } from '../../../../src/gossip/core/state/generation.js'
import type { PeerName } from '../../../../src/gossip/core/state/messages/message.js'
import { type Checker, only } from './step.js'

/** Returns whether this generation of a node is running, as far as the node on the `observer` host can tell. */
export type Runs = (name: PeerName, generation: Generation, observer: string) => boolean

/**
 * Checks that no running node is declared failed. This must hold once the faults are over, and also while a node is
 * throttled, as long as it keeps up.
 */
export const noFalseFailures =
  (runs: Runs): Checker =>
  ({ node, effects }) => {
    for (const { event } of only(effects, 'membership')) {
      if (event.kind !== 'failed' || !runs(event.peer, event.generation, node.own.address.host)) continue
      return `${node.own.name}: ${event.peer} runs, and is called failed: ${JSON.stringify(event)}`
    }
    return undefined
  }
