import type { GossipNode } from '../../../../src/gossip/core/node.js'
import { type Checker, PerPeer } from './step.js'

interface Known {
  readonly generation: number
  readonly heartbeat: number
  readonly isPresent: boolean
}

/**
 * Checks that a forgotten peer only returns with a higher heartbeat or generation. `memoryOf` gives the number of
 * forgotten peers that a node remembers.
 */
export const theForgottenStayAway = (memoryOf: (node: GossipNode) => number): Checker => {
  const peers = new PerPeer<Known>()
  return ({ node }) => {
    const known = peers.of(node)
    for (const { name, generation, heartbeat } of node.peers.all()) {
      const was = known.get(name)
      known.set(name, { generation, heartbeat, isPresent: true })
      if (was === undefined || was.isPresent) continue
      if (generation === was.generation ? heartbeat > was.heartbeat : generation > was.generation) continue
      const numbers = `${generation}/${heartbeat}, forgotten at ${was.generation}/${was.heartbeat}`
      return `${node.own.name}: ${name} returned without a newer heartbeat (${numbers})`
    }
    if (known.size === node.peers.size) return undefined
    for (const [name, peer] of [...known]) {
      if (!peer.isPresent || node.peers.get(name) !== undefined) continue
      known.delete(name) // reinsert to keep forgotten peers ordered oldest first
      known.set(name, { ...peer, isPresent: false })
    }
    for (const [name, { isPresent }] of known) {
      if (!isPresent && known.size - node.peers.size > memoryOf(node)) known.delete(name)
    }
    return undefined
  }
}
