import assert from 'node:assert'
import type { MembershipEvent } from '../../../src/gossip/core/state/events.js'
import { GossipNode } from '../../../src/gossip/core/node.js'
import type { Json } from '../../../src/lib/pure/json.js'
import { jsonCodec } from '../../../src/gossip/network/wire/codec.js'
import { parseOptions } from '../../../src/gossip/node/options/parse.js'
import type { FlatOptions } from '../../../src/gossip/node/options/config.js'
import type { Gossip } from '../../../src/gossip/node/contract/types.js'
import { safetyCheckers, type Violation } from '../../system/fault-simulation/checkers/index.js'
import type { LinkRule } from '../../../src/tools/testing/link.js'
import { SimulatedCluster } from '../../../src/tools/testing/simulated-cluster.js'
import { differences } from '../../../src/tools/testing/views.js'

export type Node = Gossip<Record<string, Json>>

export interface Event {
  readonly atMs: number
  /** The host that saw the event. */
  readonly at: string
  readonly kind: MembershipEvent['kind'] | 'generation-raised'
  /** The host that the event is about. */
  readonly peer: string
}

const hostOf = (name: string): string => name.slice(0, name.lastIndexOf(':'))

interface Plan {
  readonly link?: Partial<LinkRule>
  readonly seed?: number
  /** Whether to run the safety checks after every step, which is too slow for large clusters. Defaults to `true`. */
  readonly checked?: boolean
}

/** Creates a cluster that runs the safety checks after every step and records membership events. */
export const observed = (options: FlatOptions = {}, { link = {}, seed = 1, checked = true }: Plan = {}) => {
  const config = parseOptions({ cluster: 'simulation' }, options)
  if (config._tag === 'Left') throw new Error(config.left)
  const check = safetyCheckers(() => config.right.settings, jsonCodec(config.right.settings.maxMessageBytes))
  const events: Event[] = []
  const violations: Violation[] = []
  const cluster: SimulatedCluster = new SimulatedCluster({
    seed,
    settings: options,
    link,
    watch: (node, input, effects) => {
      assert(node instanceof GossipNode)
      if (checked) violations.push(...check({ node, input, effects }))
      const tell = (kind: Event['kind'], peer: string): void =>
        void events.push({ atMs: cluster.scheduler.now(), at: hostOf(node.name), kind, peer: hostOf(peer) })
      for (const effect of effects) {
        if (effect.kind === 'membership') tell(effect.event.kind, effect.event.peer)
        if (effect.kind === 'diagnostic' && effect.diagnostic.kind === 'generation-raised')
          tell('generation-raised', node.name)
      }
    },
  })
  /** Runs until the cluster converges. Returns how long that took, or `undefined` on timeout. */
  const settlesWithin = (ms: number): number | undefined =>
    cluster.runUntil(() => differences(cluster).length === 0, ms, 100)
  const of = (...kinds: readonly Event['kind'][]): Event[] => events.filter(({ kind }) => kinds.includes(kind))
  return { cluster, events, of, violations, settlesWithin }
}

export const hosts = (count: number, prefix = 'n'): string[] => Array.from({ length: count }, (_, i) => `${prefix}${i}`)
