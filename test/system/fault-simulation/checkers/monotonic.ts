import type { PeerState } from '../../../../src/gossip/core/state/maps/peer-state.js'
import { type Checker, only, PerPeer } from './step.js'

type Position = readonly number[]

/**
 * Checks that generations never decrease and that, within a generation, neither do the heartbeat, gc version, max
 * version or resync goal. A peer that was forgotten or evicted may start over.
 */
export const neverGoesBack = (): Checker => {
  const memory = new PerPeer<{ order: Position; parts: Position; hiddenCopy: PeerState | undefined }>()
  return ({ node, effects }) => {
    const before = memory.of(node)
    const names = new Set<string>()
    for (const { event } of only(effects, 'membership')) if (event.kind === 'forgotten') before.delete(event.peer)
    for (const holding of [node.own, ...node.peers.all()]) {
      names.add(holding.name)
      const was = before.get(holding.name)
      const hiddenCopy = 'announced' in holding && !holding.announced ? holding : undefined
      const is = { order: orderOf(holding), parts: partsOf(holding), hiddenCopy }
      before.set(holding.name, is)
      // Forgetting a hidden peer emits no event, but we can tell because the peer comes back as a new replica object.
      if (was === undefined || (was.hiddenCopy ?? holding) !== holding) continue
      if (isBelow(is.order, was.order)) {
        return `${node.own.name}: ${holding.name} went back from (${was.order.join(', ')}) to (${is.order.join(', ')})`
      }
      const sameRun = is.order[0] === was.order[0]
      if (sameRun && is.parts.some((part, i) => part < (was.parts[i] as number))) {
        const words = `from (${was.parts.join(', ')}) to (${is.parts.join(', ')})`
        return `${node.own.name}: max, gc or heartbeat of ${holding.name} went back ${words}`
      }
    }
    for (const name of before.keys()) if (!names.has(name)) before.delete(name) // a forgotten peer may start over
    return undefined
  }
}

const orderOf = ({ generation, maxVersion, resync }: PeerState): Position =>
  resync === undefined ? [generation, maxVersion, maxVersion] : [generation, resync.goal, resync.maxVersion]

const partsOf = ({ maxVersion, gcVersion, heartbeat }: PeerState): Position => [maxVersion, gcVersion, heartbeat]

const isBelow = (a: Position, b: Position): boolean => {
  const i = a.findIndex((part, at) => part !== b[at])
  return i !== -1 && (a[i] as number) < (b[i] as number)
}
