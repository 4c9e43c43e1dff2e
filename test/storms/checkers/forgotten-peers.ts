import { farFutureMs, generationStartMs } from '../../../src/core/generation.js'
import type { GossipNode } from '../../../src/core/node.js'
import type { Ledger } from './ledger.js'
import { type Checker, PerPeer } from './step.js'

interface Known {
  /** The newest heartbeat of each run that was held, by generation. */
  readonly heartbeats: Map<number, number>
  /** The run that was held last. */
  generation: number
  present: boolean
}

/**
 * A forgotten peer returns only with a newer heartbeat, or as a run that really started later. Such a run may have a
 * lower generation, if the clock was far ahead before.
 *
 * There are two exceptions. A node that knew only a far-future run may accept an earlier one. And a node remembers only
 * `memoryOf` forgotten peers.
 */
export const theForgottenStayAway = (ledger: Ledger, memoryOf: (node: GossipNode) => number): Checker => {
  const peers = new PerPeer<Known>()
  const rankOf = (name: string, run: number): number => ledger.run(name, run)?.rank ?? -1
  /** Whether a run began after another. */
  const isLater = (name: string, before: number, run: number): boolean =>
    run > before || rankOf(name, run) > rankOf(name, before)
  return ({ node }) => {
    const known = peers.of(node)
    for (const { name, generation, heartbeat } of node.peers.all()) {
      const was = known.get(name)
      const { heartbeats = new Map<number, number>(), generation: last = generation, present = true } = was ?? {}
      const isStale = !present && !isLater(name, last, generation) && saysNothingNew(heartbeats, generation, heartbeat)
      const lastHeartbeat = heartbeats.get(last)
      heartbeats.set(generation, heartbeat)
      known.delete(name)
      known.set(name, { heartbeats, generation, present: true })
      if (!isStale) continue
      const lived = `${generation}/${heartbeat}, forgotten at ${last}/${lastHeartbeat}`
      return `${node.own.name}: ${name} returned without a newer heartbeat (${lived})`
    }
    const memory = memoryOf(node)
    let absent = 0
    for (const [name, each] of [...known].reverse()) {
      if (node.peers.get(name) !== undefined) continue
      each.present = false
      absent += 1
      if (absent > memory) known.delete(name)
    }
    return undefined
  }
}

/**
 * Whether a generation and heartbeat are no newer than the known ones. A known run that is more than a year ahead does not
 * count, because its clock may have been wrong.
 */
const saysNothingNew = (heartbeats: ReadonlyMap<number, number>, generation: number, heartbeat: number): boolean => {
  for (const [run, known] of heartbeats) {
    if (run === generation ? heartbeat <= known : run > generation && aheadMs(run, generation) <= farFutureMs)
      return true
  }
  return false
}

const aheadMs = (run: number, other: number): number => generationStartMs(run) - generationStartMs(other)
