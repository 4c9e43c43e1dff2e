import type { GossipNode } from '../../../../src/gossip/core/node.js'
import type { Checker } from './step.js'

/** Checks that a node's cached counts and indexes match its state. */
export const indexesMatch = (): Checker => (step) => {
  const fault = lists(step.node)
  return fault === undefined ? undefined : `${step.node.own.name}: ${fault}`
}

const lists = ({ peers }: GossipNode): string | undefined => {
  const { live, failed, left, size } = peers
  if (live.size + failed.size + left.size !== size) return `${size} peers are not as many as those of each status`
  for (const [status, group] of Object.entries({ alive: live, failed, left })) {
    for (const replica of group) if (replica.status !== status) return `${replica.name} stands among the ${status}`
  }
  return undefined
}
