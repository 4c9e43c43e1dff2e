import type { MembershipEvent } from '../../../../src/gossip/core/state/events.js'
import type { Ledger } from './ledger.js'
import { type Checker, only, PerPeer } from './step.js'

type Shown = 'alive' | 'failed' | 'left' | undefined

/** A peer's state according to its membership events. */
interface Told {
  readonly status: Shown
  /** The generation in the most recent event. */
  readonly generation: number
}

/** The status transitions that each kind of membership event may make. */
export const lives: Readonly<Record<MembershipEvent['kind'], { readonly from: readonly Shown[]; readonly to: Shown }>> =
  {
    joined: { from: [undefined], to: 'alive' },
    recovered: { from: ['failed'], to: 'alive' },
    failed: { from: ['alive'], to: 'failed' },
    left: { from: ['alive', 'failed'], to: 'left' },
    restarted: { from: ['alive', 'failed', 'left'], to: 'alive' },
    forgotten: { from: ['failed', 'left'], to: undefined },
  }

/**
 * Checks that membership events are valid transitions, and that they lead to the status and generation the node stores.
 */
export const eventsInOrder = (): Checker => {
  const memory = new PerPeer<Told>()
  return ({ node, effects }) => {
    const told = memory.of(node)
    for (const { event } of only(effects, 'membership')) {
      const { kind, peer, generation } = event
      const before = told.get(peer)?.status
      if (!lives[kind].from.includes(before)) return `${node.own.name}: ${peer} ${kind} while ${before ?? 'unknown'}`
      told.set(peer, { status: lives[kind].to, generation })
    }
    for (const { name, status, generation, announced } of node.peers.all()) {
      const shown = told.get(name)
      const is = announced ? status : undefined
      if (shown?.status !== is) {
        return `${node.own.name}: ${name} is ${status}, the events say ${shown?.status ?? 'unknown'}`
      }
      if (is !== undefined && shown?.generation !== generation) {
        return `${node.own.name}: ${name} runs as ${generation}, the events say ${shown?.generation ?? 'nothing'}`
      }
    }
    return undefined
  }
}

/** Checks that no node stores a generation, heartbeat or `left` status that the peer never had. */
export const peersAreReal =
  (ledger: Ledger): Checker =>
  ({ node }) => {
    for (const { name, generation, heartbeat, status } of node.peers.all()) {
      const where = `${node.own.name}: ${name}/${generation}`
      const run = ledger.run(name, generation)
      if (run === undefined) return `${where} never ran`
      if (heartbeat > run.heartbeat) return `${where} has heartbeat ${heartbeat}, its own is ${run.heartbeat}`
      if (status === 'left' && !run.left) return `${where} is said to have left and did not`
    }
    return undefined
  }
